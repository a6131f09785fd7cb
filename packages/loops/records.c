// Encodes records that share their timestamp and their headers. src/records/encode-loop.ts calls this, and makes sure that the
// records fit the buffers. `BatchBuilder.appendRows` does the same work in TypeScript.
#include "loops.h"

enum { MAX_ROWS = 2048, INPUT_BYTES = 1 << 20, OUTPUT_BYTES = 1 << 20 };

// The length of a null is -1.
typedef struct { int32_t start, length; } Field;

static struct {
  // A field lies in `input` at its start plus its shift. `input` begins with the encoded headers and their count.
  int32_t key_shift, value_shift, headers_bytes, output_bytes;
  struct { Field key, value, unused_headers; } rows[MAX_ROWS];
  int32_t order[MAX_ROWS];
  // A vector may be loaded or stored from the last byte on.
  uint8_t input[INPUT_BYTES], output[OUTPUT_BYTES + VECTOR_BYTES];
} table;

EXPORT("recordsTable") void *records_table(void) { return &table; }

INLINE int32_t field_size(Field field) { return field.length < 0 ? 1 : varint_size(field.length) + field.length; }

INLINE uint8_t *write_input(uint8_t *to, int32_t start, int32_t length) { return length < 0 ? to : copy(to, table.input + start, length); }

// Encodes the rows from `index` up to `end`, or those that `order` has there, while they fit `room`. Returns the next index.
EXPORT("recordsEncode")
int32_t records_encode(int32_t index, int32_t end, int32_t has_order, int32_t room, int32_t offset_delta, int32_t timestamp_delta) {
  uint8_t *to = table.output;
  int32_t shared_size = 1 + varint_size(timestamp_delta) + table.headers_bytes;
  for (; index < end; index++, offset_delta++) {
    int32_t row = has_order ? table.order[index] : index;
    Field key = table.rows[row].key, value = table.rows[row].value;
    int32_t size = shared_size + varint_size(offset_delta) + field_size(key) + field_size(value);
    if (to - table.output + varint_size(size) + size > room) break;
    to = write_varint(to, size);
    *to++ = 0;
    to = write_varint(write_varint(to, timestamp_delta), offset_delta);
    to = write_input(write_varint(to, key.length), key.start + table.key_shift, key.length);
    to = write_input(write_varint(to, value.length), value.start + table.value_shift, value.length);
    to = write_input(to, 0, table.headers_bytes);
  }
  table.output_bytes = to - table.output;
  return index;
}
