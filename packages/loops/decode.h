// The plan of decode.c, and the values that Avro and Protobuf share. Each `put_` function moves `at` past a value and `to` past its
// JSON. It returns false for what it leaves to the libraries: damage, a rare spelling, or a value without room in the output.
#pragma once
#include "print-fields.h"

#define LOAD(type) ({ type loaded; __builtin_memcpy(&loaded, at, sizeof loaded); at += sizeof loaded; loaded; })

// A number, a decimal or some brackets may begin anywhere within OUTPUT_BYTES.
enum { PLAN_BYTES = 4 << 20, OUTPUT_BYTES = 4 << 20, SLACK_BYTES = 1024, MAX_DEPTH = 32, MAX_KEYS = 256 };

// src/formats/decode/loop/plan.ts explains these kinds and fields.
typedef enum {
  OTHER, NOTHING, BOOLEAN, FLOAT, DOUBLE, STRING, TEXT, BYTES, DECIMAL, ENUM, UNION, ARRAY, MAP, RECORD,
  SINT32, SINT64, INT32, INT64, UINT32, UINT64, FIXED32, SFIXED32, FIXED64, SFIXED64, NUMBERED_ENUM, DECIMAL_MESSAGE, MESSAGE,
  WHOLE_JSON, WHOLE_TEXT, WHOLE_INT, WHOLE_LONG,
} Kind;
typedef enum { OPTIONAL, REQUIRED, REPEATED, ENTRIES } Label;
typedef struct { const uint8_t *bytes; int32_t size; } Text;
typedef struct Node {
  Kind kind;
  const struct Node *inner;
  uint32_t count;
  Text name, unset;
  int32_t size, scale, number;
  Label label;
  uint32_t wire, oneof;
} Node;

// The keys of a map so far. `index` is above the last key that is an integer.
typedef struct { uint32_t hashes[MAX_KEYS], count, index; } Keys;

static struct { alignas(4) uint8_t plans[PLAN_BYTES]; uint8_t output[OUTPUT_BYTES + SLACK_BYTES]; } memory;
static Keys keys_by_depth[MAX_DEPTH];
// `at` only rises within a value, and is beyond `end` after damage.
static const uint8_t *at, *end;
static uint8_t *to;

// JavaScript writes a number with the fewest digits that give it back.
__attribute__((import_name("writeNumber"))) uint8_t *write_shortest(uint8_t *to, double number, bool is_float);

INLINE bool has_room(int32_t size) { return memory.output + OUTPUT_BYTES - to >= size; }
INLINE bool has_bytes(uint64_t size) { return at <= end && size <= (uint32_t)(end - at); }

// A varint with needless bytes counts as damage.
INLINE uint64_t read_unsigned(void) {
  uint64_t value = *at++;
  if (value < 0x80) return value;
  value &= 0x7f;
  for (int shift = 7;; shift += 7) {
    uint64_t byte = *at++;
    if (shift == 63 ? byte != 1 : byte == 0) return at = end + 1, 0;
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
}

INLINE int64_t read_signed(void) {
  uint64_t value = read_unsigned();
  return (value >> 1) ^ -(value & 1);
}

INLINE bool put_text(Text text) { return has_room(text.size) && (to = copy(to, text.bytes, text.size)); }
INLINE bool put_within(int64_t number, int64_t least, int64_t most) { return number >= least && number <= most && (to = write_number(to, number)); }
INLINE bool put_long(int64_t number) { return put_within(number, -INT64_MAX, INT64_MAX); }

// Items are written with a comma after each.
INLINE bool put_closing(uint8_t bracket) {
  if (to[-1] == ',') to--;
  return (*to++ = bracket);
}

// Writes the integer `digits`, of which the last `scale` follow a point.
static uint8_t *write_scaled(uint8_t *next, int64_t digits, int32_t scale) {
  uint8_t text[20];
  if (digits < 0) *next++ = '-', digits = -digits;
  int32_t count = write_number(text, digits) - text;
  for (int32_t left = count > scale ? count : scale + 1; left > 0; left--) {
    if (left == scale) *next++ = '.';
    *next++ = left > count ? '0' : text[count - left];
  }
  return next;
}

// A float gives back any 6 digits and a double any 15, so a decimal of that length which gives the number is its shortest form.
static bool put_real(double number, bool is_float) {
  // JSON has no negative zero, but Parquet does.
  if (number == 0 && 1 / number < 0) return false;
  bool has_cents = is_float || __builtin_rint(number * 1e2) / 1e2 == number;
  double factor = has_cents ? 1e2 : 1e6, digits = __builtin_rint(number * factor), decimal = digits / factor;
  bool is_short = __builtin_fabs(digits) < (is_float ? 1e6 : 1e15) && (is_float ? (float)decimal : decimal) == number;
  if (!is_short) return (to = write_shortest(to, number, is_float));
  to = write_scaled(to, digits, has_cents ? 2 : 6);
  while (to[-1] == '0') to--;
  if (to[-1] == '.') to--;
  return true;
}

// The unscaled value is big-endian, in two's complement.
static bool put_decimal(uint64_t size, uint64_t scale) {
  if (size == 0 || !has_bytes(size) || scale > 100) return false;
  int64_t digits = (int8_t)*at++;
  for (; size > 1; size--) {
    if (digits >= 1ll << 55 || digits <= -(1ll << 55)) return false;
    digits = digits * 256 + *at++;
  }
  to = write_scaled(WRITE(to, "\""), digits, scale);
  *to++ = '"';
  return true;
}

// The longest escape turns a byte into six. Most strings are ASCII without one, and fit a vector.
INLINE bool put_string(uint64_t size, bool may_be_binary) {
  if (!has_bytes(size) || !has_room(6 * size)) return false;
  uint8_t *start = to;
  v128_t first = wasm_v128_load(at);
  bool is_plain = size <= __builtin_ctz(json_marks(first) | wasm_i8x16_bitmask(first) | 1 << VECTOR_BYTES);
  if (is_plain) wasm_v128_store(start + 1, first), start[0] = start[size + 1] = '"';
  to = is_plain ? start + size + 2 : write_json_field(start, at, size, UTF8);
  at += size;
  return may_be_binary || *start == '"';
}

INLINE Keys *new_keys(int depth) {
  Keys *keys = &keys_by_depth[depth];
  keys->count = keys->index = 0;
  return keys;
}

// Ends the key that was written at `key`. JavaScript's objects have each key once, and integers first, so it declines other orders.
static bool put_colon(Keys *keys, const uint8_t *key) {
  uint32_t hash = 0, index = 0;
  bool is_integer = to - key > 2;
  for (const uint8_t *byte = key + 1; byte < to - 1; byte++) {
    hash = (hash ^ *byte) * 0x01000193;
    index = 10 * index + (*byte - '0');
    is_integer &= is_digit(*byte);
  }
  *to++ = ':';
  if (is_integer) {
    bool is_in_order = keys->count == 0 && to - key <= sizeof "\"123456789\"" && index >= keys->index && (key[1] != '0' || key[2] == '"');
    keys->index = index + 1;
    return is_in_order;
  }
  for (uint32_t i = 0; i < keys->count; i++) if (keys->hashes[i] == hash) return false;
  if (keys->count == MAX_KEYS) return false;
  keys->hashes[keys->count++] = hash;
  return true;
}
