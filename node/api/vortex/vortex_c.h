// The C API of VortexNetFS, for C99 and for the foreign function interfaces of other languages.
//
// Every function that can fail returns NULL on success, and otherwise an error. It waits for its result, and stores it
// in its last parameter, which may be NULL if the result is not needed. After an error, the result is NULL or 0.
// Errors, results and handles belong to the caller, which passes them to vortex_free(). The library keeps no argument.
//
// Options begin with `struct_size`, which the caller sets to their sizeof. Fields that are 0 or NULL have their
// defaults, and so have all fields if the options are NULL. Paths are absolute. Times are nanoseconds since 1970.
//
// The binary interface is stable: later versions only add functions, constants, and fields at the end of structs.
#pragma once

#include "c_admin.h"
#include "c_client.h"
#include "c_history.h"
#include "c_result.h"
#include "c_streams.h"
