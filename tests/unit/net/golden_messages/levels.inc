R"(
90 StoreLevel
  request [010203]
  response [020304050607080900]
91 FinishUpgrade
  request []
  response [0203]
)"
