// Takes JSON apart into the levels and PLAIN values of Parquet's columns. src/formats/export/column-loop.ts calls this, and
// typed-column.ts does the same work in TypeScript. The JSON is checked and has no blanks. Each `add_` function for a value returns
// the address after it, or NULL for what it leaves to TypeScript: another type, a name that comes twice, a rare spelling, or a value
// for which its column has no room.
#include "text.h"

#define STORE(type, to, value) __builtin_memcpy(to, &(type){value}, sizeof(type))

// A value may begin only before the end of its column's room. SLACK_BYTES of column-loop.ts follow, for a length and a vector.
enum { MEMORY_BYTES = 4 << 20, EXACT_DIGITS = 15, DOUBLE_DIGITS = 17, INT64_DIGITS = 19 };
enum { WAS_ABSENT = 1, WAS_NULL = 2 };
typedef enum { RECORD, LIST, STRING, INTEGER, LONG, DOUBLE, BOOLEAN, JSON, EMPTY_OBJECT, ONLY_NULL, DECIMAL, TIMESTAMP } Kind;
static const uint64_t MAX_SAFE_INTEGER = (1ull << 53) - 1;

typedef struct {
  uint8_t *values;
  // The definition level is in the upper half, and the repetition level in the lower one.
  uint32_t *levels;
  uint32_t flags;
} Progress;

// A field of the schema. The fields inside it follow it in memory.
typedef struct {
  Progress now, before_row;
  const uint8_t *values_end;
  const uint32_t *levels_end;
  Kind kind;
  // The name has its quotes and its colon.
  const uint8_t *name;
  int32_t name_bytes;
  // These count the field and all inside it.
  int32_t field_count, leaf_count;
  // The definition level of a null, and the repetition level of a list's later items.
  uint32_t depth, continued;
  int32_t precision, scale;
  uint32_t is_seen;
} Field;

static alignas(8) uint8_t memory[MEMORY_BYTES];
static int32_t list_levels;

EXPORT("columnsMemory") uint8_t *columns_memory(void) { return memory; }

INLINE bool add_levels(Field *leaf, uint32_t definition, uint32_t repetition) {
  if (leaf->now.levels == leaf->levels_end) return false;
  *leaf->now.levels++ = definition << 16 | repetition;
  return true;
}

static bool add_nulls(Field *field, uint32_t definition, uint32_t repetition) {
  for (Field *each = field; each < field + field->field_count; each++)
    if (each->kind > LIST && !add_levels(each, definition, repetition)) return false;
  return true;
}

INLINE const uint8_t *add_string(Field *leaf, const uint8_t *at) {
  uint8_t *text = leaf->now.values + 4, *to = text;
  if (*at != '"' || !(at = unescape(at, &to, leaf->values_end))) return NULL;
  STORE(int32_t, text - 4, to - text);
  leaf->now.values = to;
  return at;
}

// Copies a value as it is written, after its length, for TypeScript to convert.
static const uint8_t *add_written(Field *leaf, const uint8_t *start) {
  const uint8_t *at = start;
  for (int depth = 0; depth > 0 || (*at != ',' && *at != ']' && *at != '}' && *at != 0); at++) {
    if (*at == '"') for (at++; *at != '"'; at++) at += *at == '\\';
    depth += (*at == '[' || *at == '{') - (*at == ']' || *at == '}');
  }
  if (at - start > leaf->values_end - leaf->now.values) return NULL;
  STORE(int32_t, leaf->now.values, at - start);
  __builtin_memcpy(leaf->now.values + 4, start, at - start);
  leaf->now.values += 4 + (at - start);
  return at;
}

// Whether a double may be unable to hold a number, for its digits or its exponent. src/formats/decode/lossless-numbers.ts decides.
static bool may_be_long(const uint8_t *at) {
  while (*at == '0' || *at == '.') at++;
  for (int count = 0; is_digit(*at) || *at == '.'; at++)
    if (*at != '.' && ++count > DOUBLE_DIGITS && *at != '0') return true;
  if ((*at | 0x20) != 'e') return false;
  at += is_digit(at[1]) ? 1 : 2;
  return is_digit(at[1]) && is_digit(at[2]);
}

INLINE const uint8_t *add_number(Field *leaf, const uint8_t *start) {
  bool is_negative = *start == '-';
  const uint8_t *first = start + is_negative, *at = first;
  uint64_t digits = 0;
  while (is_digit(*at)) digits = 10 * digits + (*at++ - '0');
  if (at == first || at - first > INT64_DIGITS) return NULL;
  if (digits > (leaf->kind == LONG ? INT64_MAX : MAX_SAFE_INTEGER)) return NULL;
  uint8_t *to = leaf->now.values;
  leaf->now.values += 8;
  if (leaf->kind != DOUBLE) {
    STORE(uint64_t, to, is_negative ? -digits : digits);
    return *at == '.' || (*at | 0x20) == 'e' ? NULL : at;
  }
  double divisor = is_negative ? -1 : 1;
  if (*at == '.') for (at++; is_digit(*at); divisor *= 10) digits = 10 * digits + (*at++ - '0');
  // The quotient of two exact numbers is rounded only once. Any other number becomes a NaN, which its text follows.
  bool is_exact = at - first <= EXACT_DIGITS && (*at | 0x20) != 'e';
  STORE(double, to, is_exact ? (int64_t)digits / divisor : __builtin_nan(""));
  return is_exact ? at : may_be_long(first) ? NULL : add_written(leaf, start);
}

INLINE const uint8_t *add_int64(Field *leaf, int64_t number, const uint8_t *after) {
  STORE(int64_t, leaf->now.values, number);
  leaf->now.values += 8;
  return after;
}

// Adds the unscaled value of a string that decode.c has written. The column may have a larger scale.
static const uint8_t *add_decimal(Field *leaf, const uint8_t *at) {
  bool is_negative = *++at == '-';
  uint64_t digits = 0;
  int32_t count = 0;
  for (at += is_negative; is_digit(*at); at++) count += (digits = 10 * digits + (*at - '0')) != 0;
  at += *at == '.';
  for (int32_t left = leaf->scale; left > 0; left--) count += (digits = 10 * digits + (is_digit(*at) ? *at++ - '0' : 0)) != 0;
  return *at == '"' && count <= leaf->precision && count < INT64_DIGITS ? add_int64(leaf, is_negative ? -digits : digits, at + 1) : NULL;
}

// Adds the microseconds of Protobuf's {"seconds":1,"nanos":2}.
static const uint8_t *add_timestamp(Field *leaf, const uint8_t *at) {
  static const char *const HEADS[] = {"{\"seconds\":", ",\"nanos\":"};
  int64_t parts[2] = {0};
  for (int i = 0; i < 2; i++) {
    for (const char *head = HEADS[i]; *head != 0;) if (*at++ != *head++) return NULL;
    for (int left = 12; left > 0 && is_digit(*at); left--) parts[i] = 10 * parts[i] + (*at++ - '0');
  }
  return *at == '}' ? add_int64(leaf, parts[0] * 1000000 + parts[1] / 1000, at + 1) : NULL;
}

static const uint8_t *add_record(Field *record, const uint8_t *at, uint32_t repetition);
static const uint8_t *add_list(Field *list, const uint8_t *at, uint32_t repetition);

INLINE const uint8_t *add_value(Field *field, const uint8_t *at, uint32_t repetition) {
  if (*at == 'n') {
    field->now.flags |= WAS_NULL;
    return add_nulls(field, field->depth, repetition) ? at + 4 : NULL;
  }
  Kind kind = field->kind;
  if (kind == RECORD) return *at == '{' ? add_record(field, at + 1, repetition) : NULL;
  if (kind == LIST) return *at == '[' ? add_list(field, at + 1, repetition) : NULL;
  if (field->now.values >= field->values_end || !add_levels(field, field->depth + 1, repetition)) return NULL;
  if (kind == STRING) return add_string(field, at);
  if (kind <= DOUBLE) return add_number(field, at);
  if (kind == DECIMAL) return add_decimal(field, at);
  if (kind == TIMESTAMP) return *at == '{' ? add_timestamp(field, at) : add_number(field, at);
  if (kind == JSON || (kind == EMPTY_OBJECT && at[0] == '{' && at[1] == '}')) return add_written(field, at);
  if (kind != BOOLEAN || (*at != 't' && *at != 'f')) return NULL;
  *field->now.values++ = *at == 't';
  return *at == 't' ? at + 4 : at + 5;
}

INLINE bool has_name(const Field *field, const uint8_t *at) {
  for (int done = 0;; done += VECTOR_BYTES) {
    int same = __builtin_ctz(~wasm_i8x16_bitmask(wasm_i8x16_eq(wasm_v128_load(at + done), wasm_v128_load(field->name + done))));
    if (done + same >= field->name_bytes) return true;
    if (same < VECTOR_BYTES) return false;
  }
}

INLINE Field *next_member(Field *record, Field *member) {
  member += member->field_count;
  return member < record + record->field_count ? member : record + 1;
}

static const uint8_t *add_record(Field *record, const uint8_t *at, uint32_t repetition) {
  // Most objects have the order of the schema, so the search for a name begins after the last one.
  for (Field *member = record + 1; *at == '"'; member = next_member(record, member)) {
    for (Field *first = member; !has_name(member, at);)
      if ((member = next_member(record, member)) == first) return NULL;
    if (member->is_seen || !(at = add_value(member, at + member->name_bytes, repetition))) return NULL;
    member->is_seen = true;
    if (*at == ',') at++;
  }
  for (Field *member = record + 1; member < record + record->field_count; member += member->field_count) {
    if (member->is_seen) member->is_seen = false;
    else if (add_nulls(member, member->depth, repetition)) member->now.flags |= WAS_ABSENT;
    else return NULL;
  }
  return at + 1;
}

static const uint8_t *add_list(Field *list, const uint8_t *at, uint32_t repetition) {
  for (;; at++, repetition = list->continued) {
    list_levels += list->leaf_count;
    if (*at == ']') return add_nulls(list, list->depth + 1, repetition) ? at + 1 : NULL;
    if (!(at = add_value(list + 1, at, repetition))) return NULL;
    if (*at == ']') return at + 1;
  }
}

// A zero byte ends a value that has no bracket around it.
INLINE bool add_root(Field *root, const uint8_t *start, uint8_t *end) {
  uint8_t following = *end;
  *end = 0;
  bool is_added = add_value(root, start, 0) != NULL;
  *end = following;
  return is_added;
}

// Adds a row, which is null if the range is empty. Returns how many levels its lists have caused, or -1 if it has added nothing.
EXPORT("columnsAdd") int32_t columns_add(const uint8_t *start, uint8_t *end) {
  Field *root = (Field *)memory, *after_last = root + root->field_count;
  for (Field *each = root; each < after_last; each++) each->before_row = each->now;
  list_levels = 0;
  if (start == end ? add_nulls(root, 0, 0) : add_root(root, start, end)) return list_levels;
  for (Field *each = root; each < after_last; each++) each->now = each->before_row, each->is_seen = false;
  return -1;
}
