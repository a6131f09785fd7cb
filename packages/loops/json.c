// Checks a JSON value, and finds fields in it. src/base/text/json-loop.ts calls this, and src/base/text/json-fields.ts does the same work in
// TypeScript. Each `after_` function takes the beginning of its part and returns the address after it. It returns NULL for what it
// leaves to TypeScript: invalid JSON, very deep JSON, and a name that may be a wanted one written with escapes.
//
// While a value is read, a zero byte follows it. No part of JSON accepts that byte, so no loop needs to know the end.
#include "text.h"

enum { INPUT_BYTES = 1 << 20, FIELDS_BYTES = 1 << 16, MAX_DEPTH = 128, EXACT_DIGITS = 15 };

// A wanted field. The fields inside it follow it in memory.
typedef struct {
  // Where the value was found. `start` is NULL if it is missing.
  const uint8_t *start;
  const uint8_t *end;
  int32_t item_count;
  // The name has its quotes, and needs no escape.
  const uint8_t *name;
  int32_t name_bytes;
  // The place in a list that the name stands for, or -1.
  int32_t index;
  // This field and all fields inside it.
  int32_t field_count;
  // The value of a number, or NaN if that is left to TypeScript.
  double number;
} Field;

// A vector may be loaded from the last byte on.
static uint8_t input[INPUT_BYTES + 1 + VECTOR_BYTES];
static alignas(Field) uint8_t fields[FIELDS_BYTES];
static bool has_blanks;

EXPORT("jsonInput") uint8_t *json_input(void) { return input; }
EXPORT("jsonFields") uint8_t *json_fields(void) { return fields; }

INLINE const uint8_t *after_blanks(const uint8_t *at) {
  if (__builtin_expect(*at > ' ', true)) return at;
  for (; *at == ' ' || *at == '\n' || *at == '\r' || *at == '\t'; at++) has_blanks = true;
  return at;
}

// Passes blanks, which most JSON does not have.
INLINE bool is_next(const uint8_t **at, uint8_t byte) { return __builtin_expect(**at == byte, true) || *(*at = after_blanks(*at)) == byte; }

INLINE const uint8_t *after_escape(const uint8_t *at) {
  switch (at[1]) {
    case '"': case '\\': case '/': case 'b': case 'f': case 'n': case 'r': case 't':
      return at + 2;
    case 'u':
      return is_hex(at[2]) && is_hex(at[3]) && is_hex(at[4]) && is_hex(at[5]) ? at + 6 : NULL;
    default:
      return NULL;
  }
}

INLINE const uint8_t *after_string(const uint8_t *at) {
  for (at++;;) {
    uint32_t marks = json_marks(wasm_v128_load(at));
    if (marks == 0) {
      at += VECTOR_BYTES;
      continue;
    }
    at += __builtin_ctz(marks);
    if (__builtin_expect(*at == '"', true)) return at + 1;
    if (*at != '\\' || !(at = after_escape(at))) return NULL;
  }
}

INLINE const uint8_t *after_digits(const uint8_t *at) {
  if (!is_digit(*at)) return NULL;
  do at++;
  while (is_digit(*at));
  return at;
}

INLINE const uint8_t *after_number(const uint8_t *at) {
  if (*at == '-') at++;
  at = *at == '0' ? at + 1 : after_digits(at);
  if (at && *at == '.') at = after_digits(at + 1);
  if (!at || (*at | 0x20) != 'e') return at;
  return after_digits(at[1] == '+' || at[1] == '-' ? at + 2 : at + 1);
}

// The quotient of two exact numbers is rounded only once.
INLINE const uint8_t *after_wanted_number(const uint8_t *start, Field *field) {
  const uint8_t *first = start + (*start == '-'), *at = first;
  uint64_t digits = 0, divisor = 1;
  while (is_digit(*at)) digits = 10 * digits + (*at++ - '0');
  bool is_plain = at > first && (*first != '0' || at == first + 1);
  if (*at == '.') for (at++; is_digit(*at); divisor *= 10) digits = 10 * digits + (*at++ - '0');
  is_plain = is_plain && at[-1] != '.' && (*at | 0x20) != 'e' && at - first <= EXACT_DIGITS;
  field->number = is_plain ? (double)(int64_t)digits / (int64_t)(first == start ? divisor : -divisor) : __builtin_nan("");
  return is_plain ? at : after_number(start);
}

INLINE const uint8_t *after_four(const uint8_t *at, const char *letters) {
  return at[0] == letters[0] && at[1] == letters[1] && at[2] == letters[2] && at[3] == letters[3] ? at + 4 : NULL;
}

static const uint8_t *after_object(const uint8_t *at, Field *field, int depth);
static const uint8_t *after_list(const uint8_t *at, Field *field, int depth);

// `field` is NULL for a value that is only checked.
INLINE const uint8_t *after_value(const uint8_t *at, Field *field, int depth) {
  if (field) {
    field->start = at;
    // The last of two equal names counts, so what the first one had is forgotten.
    for (int i = 1; i < field->field_count; i++) field[i].start = NULL;
  }
  if (*at == '"') at = after_string(at);
  else if (*at <= '9') at = field ? after_wanted_number(at, field) : after_number(at);
  else if (*at == '{') at = after_object(at, field, depth + 1);
  else if (*at == '[') at = after_list(at, field, depth + 1);
  else if (*at == 'f') at = after_four(at + 1, "alse");
  else at = *at == 't' ? after_four(at, "true") : after_four(at, "null");
  if (field) field->end = at;
  return at;
}

#define FOR_CHILDREN(child, field) \
  for (Field *child = field + 1; child < field + field->field_count; child += child->field_count)

// Sets `found` to the child with a checked name, if there is one. Returns false if only the decoded name could tell.
INLINE bool find_named(Field *field, const uint8_t *name, Field **found) {
  FOR_CHILDREN(child, field) {
    int same = 1;
    while (same < child->name_bytes && name[same] == child->name[same]) same++;
    if (same == child->name_bytes) {
      *found = child;
      break;
    }
    if (name[same] == '\\') return false;
  }
  return true;
}

INLINE Field *find_item(Field *field, int32_t index) {
  FOR_CHILDREN(child, field) if (child->index == index) return child;
  return NULL;
}

static const uint8_t *after_object(const uint8_t *at, Field *field, int depth) {
  if (depth > MAX_DEPTH) return NULL;
  at = after_blanks(at + 1);
  if (*at == '}') return at + 1;
  // Most names that are not wanted differ in their first byte, so each possible one has a bit here.
  uint64_t initials = 0;
  if (field) FOR_CHILDREN(child, field) initials |= 1ull << child->name[1] % 64 | 1ull << '\\' % 64;
  for (;; at++) {
    if (!is_next(&at, '"')) return NULL;
    const uint8_t *name = at;
    Field *child = NULL;
    if (!(at = after_string(at))) return NULL;
    if (initials >> name[1] % 64 & 1 && !find_named(field, name, &child)) return NULL;
    if (!is_next(&at, ':') || !(at = after_value(after_blanks(at + 1), child, depth))) return NULL;
    if (!is_next(&at, ',')) return *at == '}' ? at + 1 : NULL;
  }
}

static const uint8_t *after_list(const uint8_t *at, Field *field, int depth) {
  if (depth > MAX_DEPTH) return NULL;
  int32_t count = 0;
  for (at = after_blanks(at + 1); *at != ']'; at = after_blanks(at), count++) {
    if (count > 0) {
      if (*at != ',') return NULL;
      at = after_blanks(at + 1);
    }
    if (!(at = after_value(at, field ? find_item(field, count) : NULL, depth))) return NULL;
  }
  if (field) field->item_count = count;
  return at + 1;
}

// Returns true if the range is JSON, and has then found the fields. False proves nothing.
EXPORT("jsonRead") bool json_read(const uint8_t *start, uint8_t *end, Field *root) {
  uint8_t following = *end;
  *end = 0;
  const uint8_t *at = after_value(after_blanks(start), root, 0);
  bool is_json = at && after_blanks(at) == end;
  *end = following;
  return is_json;
}

const uint8_t *after_json(const uint8_t *at) { return after_value(at, NULL, 0); }

// Returns 1 for JSON in UTF-8 without blanks between its parts, and 2 for such JSON with blanks. 0 proves nothing.
int json_form(const uint8_t *start, uint8_t *end) {
  has_blanks = false;
  if (!json_read(start, end, NULL) || !is_utf8(start, end)) return 0;
  return has_blanks ? 2 : 1;
}
