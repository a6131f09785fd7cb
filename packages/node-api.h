/*
 * What the modules beside this file use of Node-API, so that they need no header of Node's and no C library: one
 * compiler builds them for all systems. These functions are the same in all versions of Node.
 */

typedef unsigned char u8;
typedef unsigned int u32;
typedef unsigned long long u64;
typedef long long i64;
typedef __SIZE_TYPE__ size;

typedef void *napi_env;
typedef void *napi_value;
typedef void *napi_callback_info;
typedef napi_value (*napi_callback)(napi_env, napi_callback_info);

enum { NAPI_OK = 0, NAPI_UINT8_ARRAY = 1, NAPI_INT32_ARRAY = 5 };

/* NODE_API declares a function, and TAKE makes it ready to be called. */
#if defined(_WIN32)
/* The program that loads the module has them, whatever its name. */
__declspec(dllimport) void *GetModuleHandleA(const char *name);
__declspec(dllimport) void *GetProcAddress(void *module, const char *name);
#define EXPORT __declspec(dllexport)
#define NODE_API(name, ...) static int (*name)(__VA_ARGS__)
#define TAKE(name) name = (__typeof__(name))GetProcAddress(GetModuleHandleA(0), #name)
int _fltused;
int DllMainCRTStartup(void *module, u32 reason, void *reserved) { return 1; }
#else
#define EXPORT __attribute__((visibility("default")))
#define NODE_API(name, ...) extern int name(__VA_ARGS__)
#define TAKE(name) (void)0
#endif

NODE_API(napi_create_function, napi_env, const char *, size, napi_callback, void *, napi_value *);
NODE_API(napi_get_cb_info, napi_env, napi_callback_info, size *, napi_value *, napi_value *, void **);
NODE_API(napi_get_typedarray_info, napi_env, napi_value, int *, size *, void **, napi_value *, size *);
NODE_API(napi_throw_type_error, napi_env, const char *, const char *);

EXPORT int node_api_module_get_api_version_v1(void) { return 8; }
