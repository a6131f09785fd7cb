// Finds the fields of many rows of CSV, and writes each row as an object of JSON. src/formats/input/csv/loop.ts calls this, and
// fields.ts beside it does the same work in TypeScript. The loop stops before a row that it leaves to TypeScript: one that is
// incomplete or too large, lacks a column, has a carriage return alone, has text after a closing quote, or escapes with a backslash.
#include "text.h"

enum { INPUT_BYTES = 1 << 16, JSON_BYTES = 1 << 18, ROWS_BYTES = 1 << 14, FORMAT_BYTES = 1 << 16 };
// The longest escape of JSON, such as \u001f.
enum { ESCAPE_BYTES = 6 };
enum { IS_QUOTED = 1, HAS_ESCAPES = 2, NEEDS_JSON_ESCAPES = 4 };
enum { QUOTING_DOUBLE, QUOTING_BACKSLASH, QUOTING_NONE };

// `prefix` is all that stands before the value of a column in JSON.
typedef struct { int32_t column, prefix_bytes; const uint8_t *prefix; } Member;
// Without members no JSON is written.
typedef struct { int32_t delimiter, quoting, skips_blanks, member_count; Member members[]; } Format;
// Positions count from the start of the caller's window, and `json_end` from the start of `json`.
typedef struct { int32_t start, end, form; } Field;
typedef struct { int32_t next, lines, json_end, count; Field fields[]; } Row;

// A vector may be loaded or stored from the last byte on.
static uint8_t input[INPUT_BYTES + 1 + VECTOR_BYTES];
static uint8_t json[JSON_BYTES + VECTOR_BYTES];
static alignas(Format) uint8_t format_bytes[FORMAT_BYTES + VECTOR_BYTES];
static alignas(Row) uint8_t rows[ROWS_BYTES];
static const Format *const format = (const Format *)format_bytes;
static int32_t json_bytes;

EXPORT("csvInput") uint8_t *csv_input(void) { return input; }
EXPORT("csvJson") uint8_t *csv_json(void) { return json; }
EXPORT("csvJsonBytes") int32_t csv_json_bytes(void) { return json_bytes; }
EXPORT("csvFormat") uint8_t *csv_format(void) { return format_bytes; }
EXPORT("csvRows") uint8_t *csv_rows(void) { return rows; }

// Finds `wanted` or a byte that JSON escapes. The zero byte after the input is one.
INLINE const uint8_t *find_special(const uint8_t *at, uint8_t wanted) {
  for (;; at += VECTOR_BYTES) {
    v128_t bytes = wasm_v128_load(at);
    uint32_t marks = json_marks(bytes) | wasm_i8x16_bitmask(EQUAL(bytes, wanted));
    if (marks != 0) return at + __builtin_ctz(marks);
  }
}

INLINE const uint8_t *find_plain_end(const uint8_t *at, const uint8_t *end, Field *field) {
  for (; (at = find_special(at, format->delimiter)) < end; at++) {
    if (*at == format->delimiter || *at == '\n' || *at == '\r') return at;
    field->form = NEEDS_JSON_ESCAPES;
  }
  return NULL;
}

INLINE const uint8_t *find_closing_quote(const uint8_t *at, const uint8_t *end, Field *field, Row *row) {
  for (; (at = find_special(at, '"')) + 1 < end; at++) {
    if (*at == '"') {
      if (at[1] != '"') return at;
      field->form |= HAS_ESCAPES;
      at++;
      continue;
    }
    if (*at == '\\' && format->quoting == QUOTING_BACKSLASH) return NULL;
    if (*at == '\n') row->lines++;
    field->form |= NEEDS_JSON_ESCAPES;
  }
  return NULL;
}

// Returns where the next row begins, or NULL.
INLINE const uint8_t *scan_row(const uint8_t *at, const uint8_t *end, int32_t origin, Row *row) {
  row->lines = 1;
  row->count = 0;
  for (;; at++) {
    Field *field = &row->fields[row->count++];
    if ((uint8_t *)field - rows + sizeof(Field) + sizeof(Row) > ROWS_BYTES) return NULL;
    while (format->skips_blanks && *at == ' ') at++;
    bool is_quoted = *at == '"' && format->quoting != QUOTING_NONE;
    field->form = is_quoted ? IS_QUOTED : 0;
    field->start = at + is_quoted - input + origin;
    at = is_quoted ? find_closing_quote(at + 1, end, field, row) : find_plain_end(at, end, field);
    if (!at) return NULL;
    field->end = at - input + origin;
    at += is_quoted;
    if (*at == format->delimiter) continue;
    if (*at == '\r') at++;
    return *at == '\n' ? at + 1 : NULL;
  }
}

static uint8_t *write_escaped(uint8_t *to, const uint8_t *at, const uint8_t *end, bool is_quoted) {
  while (at < end) {
    uint8_t byte = *at++;
    if (byte == '"' && is_quoted) at++;
    if (byte < ' ' || byte == '"' || byte == '\\') to = write_json_escape(to, byte);
    else *to++ = byte;
  }
  return to;
}

INLINE bool is_null(Field field) { return field.start == field.end && field.form == 0; }

// Returns the address after the object, or NULL.
INLINE uint8_t *write_row(uint8_t *to, const Row *row, int32_t origin) {
  // Blank rows do not fill the caller's table, so their JSON would pile up.
  int32_t null_count = 0;
  while (null_count < row->count && is_null(row->fields[null_count])) null_count++;
  if (null_count == row->count) return to;
  for (const Member *member = format->members; member < format->members + format->member_count; member++) {
    if (member->column >= row->count) return NULL;
    Field field = row->fields[member->column];
    const uint8_t *text = input + (field.start - origin);
    int32_t length = field.end - field.start;
    if (to - json + member->prefix_bytes + length * ESCAPE_BYTES + sizeof "null}" > JSON_BYTES) return NULL;
    to = copy(to, member->prefix, member->prefix_bytes);
    if (is_null(field)) {
      __builtin_memcpy(to, "null", 4);
      to += 4;
      continue;
    }
    *to++ = '"';
    to = field.form <= IS_QUOTED ? copy(to, text, length) : write_escaped(to, text, text + length, field.form & IS_QUOTED);
    *to++ = '"';
  }
  if (format->member_count > 0) *to++ = '}';
  return to;
}

// `input` has the window from `origin` up to `end`. Returns how many rows from `start` on are now in `rows`, one after the other.
EXPORT("csvScan") int32_t csv_scan(int32_t origin, int32_t start, int32_t end) {
  input[end - origin] = 0;
  const uint8_t *at = input + (start - origin);
  uint8_t *to = json;
  int32_t count = json_bytes = 0;
  for (Row *row = (Row *)rows;; row = (Row *)&row->fields[row->count], count++) {
    if (!(at = scan_row(at, input + (end - origin), origin, row)) || !(to = write_row(to, row, origin))) return count;
    row->next = at - input + origin;
    row->json_end = json_bytes = to - json;
  }
}
