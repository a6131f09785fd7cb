// Prints the rows of a record table by a template. src/render/template-loop.ts calls this, and src/render/record-template.ts does
// the same work in TypeScript. The table has checked the records, so only the room in the output is checked here.
#include <stdint.h>
#include <wasm_simd128.h>

#define EXPORT(name) __attribute__((export_name(name)))
#define INLINE static inline __attribute__((always_inline))

enum { INPUT_BYTES = 320 << 10, OUTPUT_BYTES = 512 << 10, MAX_ROWS = 4096, MAX_PARTS = 1024, STEP_BYTES = 32 };

// A row of src/records/record-table.ts. Its positions count from the beginning of the table's buffer.
typedef struct {
  int32_t key_start, key_length, value_start, value_length, headers, unused[3];
} Row;

static struct {
  Row rows[MAX_ROWS];
  struct { double offset, timestamp; } numbers[MAX_ROWS];
  // A byte of text, or the negated letter of a token.
  int32_t parts[MAX_PARTS];
  uint8_t input[INPUT_BYTES];
  // A part may begin anywhere within OUTPUT_BYTES. The longest one has empty headers, whose 2 bytes are printed as 6.
  uint8_t output[OUTPUT_BYTES + 3 * INPUT_BYTES + STEP_BYTES];
} memory;
static int32_t output_bytes;

EXPORT("templateMemory") void *template_memory(void) { return &memory; }
EXPORT("templateOutputBytes") int32_t template_output_bytes(void) { return output_bytes; }

// The copy may be up to a step too long, and the next part replaces that.
INLINE uint8_t *write_bytes(uint8_t *to, const uint8_t *from, int32_t length) {
  if (length <= 0) return to;
  for (int32_t at = 0; at < length; at += STEP_BYTES) {
    wasm_v128_store(to + at, wasm_v128_load(from + at));
    wasm_v128_store(to + at + 16, wasm_v128_load(from + at + 16));
  }
  return to + length;
}

// V8 turns a division by a constant into a multiplication only for 32 bits, so most digits are computed in those.
INLINE uint8_t *write_number(uint8_t *to, int64_t number) {
  if (number < 0) *to++ = '-';
  uint64_t large = number < 0 ? -number : number;
  uint8_t *end = to + 1;
  for (uint64_t power = 10; large >= power; power *= 10) end++;
  uint8_t *at = end;
  if (large > UINT32_MAX) {
    for (uint32_t low = large % 1000000000; at > end - 9; low /= 10) *--at = '0' + low % 10;
    large /= 1000000000;
  }
  for (uint32_t rest = large; at > to; rest /= 10) *--at = '0' + rest % 10;
  return end;
}

INLINE int32_t read_varint(const uint8_t **at) {
  uint32_t raw = 0;
  for (uint32_t shift = 0, byte = 0x80; byte >= 0x80; shift += 7) raw |= ((byte = *(*at)++) & 0x7f) << shift;
  return (raw >> 1) ^ -(raw & 1);
}

static uint8_t *write_headers(uint8_t *to, const uint8_t *at) {
  static const uint8_t null_text[STEP_BYTES] = "NULL";
  for (int32_t left = read_varint(&at); left > 0; left--) {
    int32_t length = read_varint(&at);
    to = write_bytes(to, at, length);
    at += length;
    *to++ = '=';
    length = read_varint(&at);
    to = length < 0 ? write_bytes(to, null_text, 4) : write_bytes(to, at, length);
    if (length > 0) at += length;
    if (left > 1) *to++ = ',';
  }
  return to;
}

// Returns how many rows had room in the output. `start` is the position at which the input begins.
EXPORT("templateWrite") int32_t template_write(int32_t row_count, int32_t part_count, int32_t start) {
  uint8_t *to = memory.output;
  output_bytes = 0;
  for (int32_t index = 0; index < row_count; index++) {
    const Row *row = &memory.rows[index];
    for (const int32_t *part = memory.parts; part < memory.parts + part_count; part++) {
      if (to >= memory.output + OUTPUT_BYTES) return index;
      if (*part >= 0) {
        *to++ = *part;
        continue;
      }
      switch (-*part) {
        case 'k': to = write_bytes(to, &memory.input[row->key_start - start], row->key_length); break;
        case 's': to = write_bytes(to, &memory.input[row->value_start - start], row->value_length); break;
        case 'o': to = write_number(to, memory.numbers[index].offset); break;
        case 'T': to = write_number(to, memory.numbers[index].timestamp); break;
        case 'K': to = write_number(to, row->key_length); break;
        case 'S': to = write_number(to, row->value_length); break;
        case 'h': to = row->headers < 0 ? to : write_headers(to, &memory.input[row->headers - start]); break;
        case 'R': for (int shift = 24; shift >= 0; shift -= 8) *to++ = row->value_length >> shift;
      }
    }
    output_bytes = to - memory.output;
  }
  return row_count;
}
