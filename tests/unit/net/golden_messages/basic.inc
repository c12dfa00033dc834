R"(
2 Echo
  request [03000000020304]
  response [03000000020304]
3 EchoBulk
  request [02030405]
  response [02030405]
)"
