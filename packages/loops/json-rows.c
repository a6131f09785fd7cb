// Takes apart an object of JSON that has the names of the one before it. src/formats/input/json/loop.ts calls this, and items.ts
// beside it does the same work in TypeScript. Each `after_` function returns the address after its part, or NULL for what it leaves
// to TypeScript: other names, an object on several lines, and JSON that is invalid or incomplete.
#include "text.h"

enum { INPUT_BYTES = 1 << 16, NAMES_BYTES = 1 << 14, MAX_COLUMNS = 1024 };
typedef enum { NOTHING, TEXT, JSON } Kind;

// A value lies in `input` from `start` to `end`. The text of a string, or the encoded form of headers, is never longer than that, and
// lies at the same `start` in `output`. `header_count` is -1 unless the value is a list of pairs such as ["key","value"].
typedef struct { int32_t kind, start, end, output_bytes, header_count; } Cell;

static struct {
  Cell cells[MAX_COLUMNS];
  // The names have their quotes, and a line feed after each. A zero byte follows the last, and the input too.
  uint8_t names[NAMES_BYTES], input[INPUT_BYTES + 2 * VECTOR_BYTES], output[INPUT_BYTES + 2 * VECTOR_BYTES];
} object;

EXPORT("objectMemory") void *object_memory(void) { return &object; }

INLINE const uint8_t *after_spaces(const uint8_t *at) {
  while (*at == ' ') at++;
  return at;
}

INLINE const uint8_t *after_mark(const uint8_t *at, uint8_t mark) { return at && *(at = after_spaces(at)) == mark ? after_spaces(at + 1) : NULL; }

// Writes a string or a null after its length, as a record has it.
static const uint8_t *after_header_part(const uint8_t *at, uint8_t **to) {
  if (*at == 'n') return *to = write_varint(*to, -1), after_json(at);
  uint8_t *text = *to + 1, *end = text;
  if (*at != '"' || !(at = unescape(at, &end, object.output + INPUT_BYTES))) return NULL;
  int32_t length = end - text;
  if (varint_size(length) > 1) __builtin_memmove(*to + varint_size(length), text, length);
  *to = write_varint(*to, length) + length;
  return at;
}

INLINE const uint8_t *after_headers(const uint8_t *at, Cell *cell, uint8_t **to) {
  int32_t count = 0;
  for (at = after_spaces(at + 1); *at != ']'; count++) {
    if (!(at = after_mark(count == 0 ? at : after_mark(at, ','), '[')) || *at != '"') return NULL;
    if (!(at = after_mark(after_header_part(at, to), ',')) || !(at = after_mark(after_header_part(at, to), ']'))) return NULL;
  }
  cell->header_count = count;
  return at + 1;
}

// TypeScript counts the lines of a value.
INLINE const uint8_t *after_other(const uint8_t *at) {
  const uint8_t *end = after_json(at);
  for (; end && at < end; at += VECTOR_BYTES) {
    uint32_t marks = wasm_i8x16_bitmask(EQUAL(wasm_v128_load(at), '\n'));
    if (marks != 0 && at + __builtin_ctz(marks) < end) return NULL;
  }
  return end;
}

INLINE const uint8_t *after_cell(const uint8_t *at, Cell *cell) {
  *cell = (Cell){.kind = *at == '"' ? TEXT : *at == 'n' ? NOTHING : JSON, .start = at - object.input, .header_count = -1};
  uint8_t *first = object.output + cell->start, *to = first;
  if (*at == '"') at = unescape(at, &to, object.output + INPUT_BYTES);
  else at = (*at == '[' ? after_headers(at, cell, &to) : NULL) ?: after_other(at);
  if (at) cell->end = at - object.input, cell->output_bytes = to - first;
  return at;
}

// Fills `cells` from the object at `start`, and returns the index after it, or 0. There is at least one name.
EXPORT("objectScan") int32_t object_scan(int32_t start) {
  const uint8_t *at = object.input + start, *name = object.names;
  for (Cell *cell = object.cells; *name != 0; cell++, name++) {
    if (!(at = after_mark(at, cell == object.cells ? '{' : ','))) return 0;
    v128_t wanted = wasm_v128_load(name);
    int same = __builtin_ctz(~wasm_i8x16_bitmask(wasm_i8x16_eq(wasm_v128_load(at), wanted) & ~EQUAL(wanted, '\n')));
    for (at += same, name += same; *name != '\n';) if (*at++ != *name++) return 0;
    if (!(at = after_mark(at, ':')) || !(at = after_cell(at, cell))) return 0;
  }
  return *(at = after_spaces(at)) == '}' ? at + 1 - object.input : 0;
}
