/*
 * Calls of Linux that Node has no function for, as a Node-API module: an object with the functions of CALLS.
 *
 * Each takes numbers and at most one Uint8Array, and returns what the call returns, or the negative errno.
 * src/base/platform/linux.ts says what they do.
 *
 * The calls come from the C library that Node itself runs with. On 64 bits glibc and musl have them by the same names
 * and with the same types.
 */

#include "../node-api.h"

struct pollfd {
  int fd;
  short events, returned;
};

struct flock {
  short type, whence;
  i64 start, length;
  int pid;
};

extern int *__errno_location(void);
extern i64 sendfile(int out, int in, i64 *position, size count);
extern i64 send(int fd, const void *bytes, size length, int flags);
extern i64 recv(int fd, void *bytes, size length, int flags);
extern int poll(struct pollfd *entries, unsigned long count, int timeout);
extern int fcntl(int fd, int command, ...);
extern int eventfd(u32 initial, int flags);
extern int syncfs(int fd);
extern i64 lseek(int fd, i64 position, int whence);
extern int close(int fd);
extern int socket(int family, int type, int protocol);
extern int setsockopt(int fd, int level, int name, const void *value, u32 length);
extern int bind(int fd, const void *address, u32 length);
/* Null with musl, which returns free pages without being asked. */
extern int malloc_trim(size kept) __attribute__((weak));

enum { F_WRLCK = 1 };

/* The arguments of a call: each number at its place, and the bytes. */
struct given {
  i64 number[4];
  u8 *bytes;
  size length;
};

static i64 call_sendfile(const struct given *given) {
  i64 position = given->number[2];
  return sendfile((int)given->number[0], (int)given->number[1], &position, (size)given->number[3]);
}

static i64 call_send(const struct given *given) {
  return send((int)given->number[0], given->bytes, given->length, (int)given->number[2]);
}

static i64 call_recv(const struct given *given) {
  return recv((int)given->number[0], given->bytes, given->length, (int)given->number[2]);
}

static i64 call_poll(const struct given *given) {
  return poll((struct pollfd *)given->bytes, given->length / sizeof(struct pollfd), (int)given->number[1]);
}

static i64 call_fcntl(const struct given *given) {
  return fcntl((int)given->number[0], (int)given->number[1], (int)given->number[2]);
}

static i64 call_lock(const struct given *given) {
  struct flock whole_file = {.type = F_WRLCK};
  return fcntl((int)given->number[0], (int)given->number[1], &whole_file) < 0 ? -1 : whole_file.type;
}

static i64 call_eventfd(const struct given *given) {
  return eventfd((u32)given->number[0], (int)given->number[1]);
}

static i64 call_syncfs(const struct given *given) {
  return syncfs((int)given->number[0]);
}

static i64 call_lseek(const struct given *given) {
  return lseek((int)given->number[0], given->number[1], (int)given->number[2]);
}

static i64 call_close(const struct given *given) {
  return close((int)given->number[0]);
}

static i64 call_socket(const struct given *given) {
  return socket((int)given->number[0], (int)given->number[1], 0);
}

static i64 call_setsockopt(const struct given *given) {
  int value = (int)given->number[3];
  return setsockopt((int)given->number[0], (int)given->number[1], (int)given->number[2], &value, sizeof value);
}

static i64 call_bind(const struct given *given) {
  return bind((int)given->number[0], given->bytes, (u32)given->length);
}

static i64 call_malloc_trim(const struct given *given) {
  return malloc_trim ? malloc_trim(0) : 0;
}

/* `kinds` has a letter for each argument: n for a number, b for bytes. */
static const struct call {
  const char *name, *kinds;
  i64 (*make)(const struct given *);
} CALLS[] = {
    {"sendfile", "nnnn", call_sendfile},
    {"send", "nbn", call_send},
    {"recv", "nbn", call_recv},
    {"poll", "bn", call_poll},
    {"fcntl", "nnn", call_fcntl},
    {"lock", "nn", call_lock},
    {"eventfd", "nn", call_eventfd},
    {"syncfs", "n", call_syncfs},
    {"lseek", "nnn", call_lseek},
    {"close", "n", call_close},
    {"socket", "nn", call_socket},
    {"setsockopt", "nnnn", call_setsockopt},
    {"bind", "nb", call_bind},
    {"mallocTrim", "", call_malloc_trim},
};

NODE_API(napi_get_value_int64, napi_env, napi_value, i64 *);
NODE_API(napi_create_int64, napi_env, i64, napi_value *);
NODE_API(napi_set_named_property, napi_env, napi_value, const char *, napi_value);

static int take_bytes(napi_env env, napi_value value, struct given *given) {
  int type;
  return napi_get_typedarray_info(env, value, &type, &given->length, (void **)&given->bytes, 0, 0) == NAPI_OK &&
         type == NAPI_UINT8_ARRAY;
}

/* All functions of the module; `data` is the entry of CALLS. */
static napi_value run(napi_env env, napi_callback_info info) {
  napi_value arguments[4], value = 0;
  size count = 4;
  void *data;
  struct given given;
  if (napi_get_cb_info(env, info, &count, arguments, 0, &data) != NAPI_OK) return 0;
  const struct call *call = data;
  for (int i = 0; call->kinds[i] != 0; i++) {
    if (call->kinds[i] == 'b' ? take_bytes(env, arguments[i], &given)
                              : napi_get_value_int64(env, arguments[i], &given.number[i]) == NAPI_OK) continue;
    napi_throw_type_error(env, 0, "calls of Linux take numbers and a Uint8Array");
    return 0;
  }
  i64 result = call->make(&given);
  napi_create_int64(env, result < 0 ? -*__errno_location() : result, &value);
  return value;
}

EXPORT napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  for (size i = 0; i < sizeof CALLS / sizeof *CALLS; i++) {
    napi_value function;
    if (napi_create_function(env, CALLS[i].name, (size)-1, run, (void *)&CALLS[i], &function) != NAPI_OK) break;
    napi_set_named_property(env, exports, CALLS[i].name, function);
  }
  return exports;
}
