// Splits lines into keys and values. src/formats/input/line-loop.ts calls this, and lines.ts does the same work in TypeScript.
#include "loops.h"

enum { INPUT_BYTES = 1 << 16, MAX_ROWS = 2048, SEPARATOR_BYTES = 64 };

// A field of src/records/input-table.ts. The length of a null is -1.
typedef struct { int32_t start, length; } Field;

static struct {
  int32_t used_bytes, has_keys;
  struct { Field key, value, unused_headers; } rows[MAX_ROWS];
  uint8_t separator[SEPARATOR_BYTES], input[INPUT_BYTES + VECTOR_BYTES];
} lines;

EXPORT("linesMemory") void *lines_memory(void) { return &lines; }

// Returns the index of a byte, or one from `end` on.
INLINE int32_t find_byte(int32_t at, int32_t end, uint8_t byte) {
  for (; at < end; at += VECTOR_BYTES) {
    uint32_t marks = wasm_i8x16_bitmask(EQUAL(wasm_v128_load(lines.input + at), byte));
    if (marks != 0) return at + __builtin_ctz(marks);
  }
  return at;
}

INLINE int32_t find_separator(int32_t at, int32_t end, int32_t size) {
  for (; size > 0 && (at = find_byte(at, end, lines.separator[0])) + size <= end; at++) {
    int32_t same = 1;
    while (same < size && lines.input[at + same] == lines.separator[same]) same++;
    if (same == size) return at;
  }
  return -1;
}

// `input` has `length` bytes of the window from `origin` on. Returns how many complete lines are now in `rows`, which is at most `most`.
EXPORT("linesSplit") int32_t lines_split(int32_t origin, int32_t length, int32_t most, int32_t separator_bytes, bool drops_returns, uint8_t delimiter) {
  int32_t count = 0, start = 0;
  lines.has_keys = false;
  for (int32_t line_end; count < most && (line_end = find_byte(start, length, delimiter)) < length; start = line_end + 1, count++) {
    bool has_return = line_end > start && lines.input[line_end - 1] == '\r';
    int32_t end = line_end - (has_return && drops_returns);
    int32_t key_end = find_separator(start, end, separator_bytes), value_start = key_end < 0 ? start : key_end + separator_bytes;
    lines.has_keys |= key_end >= 0;
    lines.rows[count].key = (Field){origin + start, key_end < 0 ? -1 : key_end - start};
    lines.rows[count].value = (Field){origin + value_start, end - value_start};
  }
  lines.used_bytes = start;
  return count;
}
