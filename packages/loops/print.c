// Prints the rows of a record table by a template, as text or as JSON. src/read/print/print-loop.ts calls this. record-template.ts,
// record-text.ts and record-json.ts do the same work in TypeScript. The table has checked the records, so only the room in the
// output is checked here.
#include "print-fields.h"

enum { INPUT_BYTES = 320 << 10, OUTPUT_BYTES = 512 << 10, MAX_ROWS = 4096, MAX_PARTS = 1024 };
// JSON of a header whose key and value are one byte of binary each turns 4 bytes into 38. The other fields of a row take less than 1 KiB.
enum { MAX_PART_BYTES = 10 * INPUT_BYTES + 1024 };
// The attributes of a batch, and the tokens that a user's template does not have.
enum { IS_APPEND_TIME = 0x08, IS_TRANSACTIONAL = 0x10, TEXT = 'X', JSON = 'J' };

// A row and a context of src/records/record-table.ts. Positions count from the beginning of the table's buffer.
typedef struct { int32_t key_start, key_length, value_start, value_length, headers, sequence, unused_batch, context; } Row;
typedef struct { double offset, timestamp; } Numbers;
typedef struct { int64_t producer_id; int32_t leader_epoch; int16_t producer_epoch, attributes; } Context;
// Some text, and the letter of the token that follows it, if any.
typedef struct { uint8_t text[VECTOR_BYTES], text_bytes, token, key_encoding, value_encoding; } Part;
typedef struct { const uint8_t *key, *value; int32_t key_length, value_length; } Header;
// What the key and the value have become, and further members of the record's JSON.
typedef enum { STORED, DECODED_TEXT, DECODED_JSON } Form;
typedef struct { uint8_t key_form : 4, value_form : 4, members_bytes, members[]; } Mark;

static struct {
  Row rows[MAX_ROWS];
  Numbers numbers[MAX_ROWS];
  // The first one is that of the first row.
  Context contexts[MAX_ROWS];
  Part parts[MAX_PARTS];
  uint8_t input[INPUT_BYTES];
  // A part may begin anywhere within OUTPUT_BYTES.
  uint8_t output[OUTPUT_BYTES + MAX_PART_BYTES];
} memory;
static int32_t input_start, output_bytes;
// The value of each row is followed by a Mark, which src/formats/decode/loop/decoded-rows.ts has written.
static bool is_decoded;

EXPORT("printMemory") void *print_memory(void) { return &memory; }
EXPORT("printCharacters") void *print_characters(void) { return &characters; }
EXPORT("printOutputBytes") int32_t print_output_bytes(void) { return output_bytes; }

INLINE const uint8_t *input_at(int32_t position) { return &memory.input[position - input_start]; }

INLINE int32_t read_varint(const uint8_t **at) {
  uint32_t raw = 0;
  for (uint32_t shift = 0, byte = 0x80; byte >= 0x80; shift += 7) raw |= ((byte = *(*at)++) & 0x7f) << shift;
  return (raw >> 1) ^ -(raw & 1);
}

INLINE Header read_header(const uint8_t **at) {
  Header header = {.key_length = read_varint(at)};
  header.key = *at;
  *at += header.key_length;
  header.value_length = read_varint(at);
  header.value = *at;
  if (header.value_length > 0) *at += header.value_length;
  return header;
}

// Writes the headers of a row in the notation of the part's token.
INLINE uint8_t *write_headers(uint8_t *to, const Row *row, const Part *part) {
  if (row->headers < 0) return to;
  const uint8_t *at = input_at(row->headers);
  for (int32_t left = read_varint(&at); left > 0; left--) {
    Header header = read_header(&at);
    if (part->token == TEXT) {
      to = write_text_field(WRITE(to, "  ["), header.key, header.key_length, UTF8);
      to = write_text_field(WRITE(to, "="), header.value, header.value_length, part->value_encoding);
      to = WRITE(to, "]");
    } else if (part->token == JSON) {
      to = write_json_field(WRITE(to, "["), header.key, header.key_length, UTF8);
      to = write_json_field(WRITE(to, ","), header.value, header.value_length, part->value_encoding);
      to = WRITE(to, "]");
    } else {
      to = copy(to, header.key, header.key_length);
      to = header.value_length < 0 ? WRITE(to, "=NULL") : copy(WRITE(to, "="), header.value, header.value_length);
    }
    if (left > 1 && part->token != TEXT) to = WRITE(to, ",");
  }
  return to;
}

INLINE uint8_t *write_text(uint8_t *to, const Row *row, const Numbers *numbers, const Part *part) {
  to = write_number(to, numbers->offset);
  to = write_time(WRITE(to, "  "), numbers->timestamp);
  to = write_text_field(WRITE(to, "  "), input_at(row->key_start), row->key_length, part->key_encoding);
  to = write_text_field(WRITE(to, "  "), input_at(row->value_start), row->value_length, part->value_encoding);
  return write_headers(to, row, part);
}

INLINE uint8_t *write_in_form(uint8_t *to, int32_t start, int32_t length, Form form, Encoding encoding) {
  if (form == DECODED_JSON) return copy(to, input_at(start), length);
  return write_json_field(to, input_at(start), length, form == STORED ? encoding : UTF8);
}

static uint8_t *write_encoding(uint8_t *to, Encoding encoding) {
  return encoding == BASE64 ? WRITE(to, "\"base64\"") : encoding == HEX ? WRITE(to, "\"hex\"") : WRITE(to, "\"utf8\"");
}

// The text before the token has the opening brace.
INLINE uint8_t *write_json(uint8_t *to, const Row *row, const Numbers *numbers, const Part *part) {
  const Context *context = &memory.contexts[row->context - memory.rows[0].context];
  static const Mark NO_MARK;
  const Mark *mark = is_decoded ? (const Mark *)input_at(row->value_start + (row->value_length < 0 ? 0 : row->value_length)) : &NO_MARK;
  to = write_number(WRITE(to, "\"offset\":"), numbers->offset);
  to = write_number(WRITE(to, ",\"timestamp\":"), numbers->timestamp);
  if (context->attributes & IS_APPEND_TIME) to = WRITE(to, ",\"timestampType\":\"LogAppendTime\"");
  else to = WRITE(to, ",\"timestampType\":\"CreateTime\"");
  to = write_in_form(WRITE(to, ",\"key\":"), row->key_start, row->key_length, mark->key_form, part->key_encoding);
  to = write_in_form(WRITE(to, ",\"value\":"), row->value_start, row->value_length, mark->value_form, part->value_encoding);
  to = write_headers(WRITE(to, ",\"headers\":["), row, part);
  to = write_number(WRITE(to, "],\"partitionLeaderEpoch\":"), context->leader_epoch);
  if (context->producer_id >= 0) {
    to = write_number(WRITE(to, ",\"producerId\":"), context->producer_id);
    to = write_number(WRITE(to, ",\"producerEpoch\":"), context->producer_epoch);
    to = write_number(WRITE(to, ",\"sequence\":"), row->sequence);
    to = context->attributes & IS_TRANSACTIONAL ? WRITE(to, ",\"isTransactional\":true") : WRITE(to, ",\"isTransactional\":false");
  }
  to = copy(to, mark->members, mark->members_bytes);
  if (part->key_encoding != UTF8 || part->value_encoding != UTF8) {
    to = write_encoding(WRITE(to, ",\"keyEncoding\":"), mark->key_form == STORED ? part->key_encoding : UTF8);
    to = write_encoding(WRITE(to, ",\"valueEncoding\":"), mark->value_form == STORED ? part->value_encoding : UTF8);
    to = write_encoding(WRITE(to, ",\"headerEncoding\":"), part->value_encoding);
  }
  return WRITE(to, "}");
}

// Returns how many rows had room in the output. `start` is the position at which the input begins.
EXPORT("printRows") int32_t print_rows(int32_t row_count, int32_t part_count, int32_t start, bool has_marks) {
  uint8_t *to = memory.output;
  input_start = start, output_bytes = 0, is_decoded = has_marks;
  for (int32_t index = 0; index < row_count; index++) {
    const Row *row = &memory.rows[index];
    const Numbers *numbers = &memory.numbers[index];
    for (const Part *part = memory.parts; part < memory.parts + part_count; part++) {
      if (to >= memory.output + OUTPUT_BYTES) return index;
      wasm_v128_store(to, wasm_v128_load(part->text));
      to += part->text_bytes;
      switch (part->token) {
        case 'k': to = row->key_length < 0 ? to : copy(to, input_at(row->key_start), row->key_length); break;
        case 's': to = row->value_length < 0 ? to : copy(to, input_at(row->value_start), row->value_length); break;
        case 'o': to = write_number(to, numbers->offset); break;
        case 'T': to = write_number(to, numbers->timestamp); break;
        case 'I': to = write_time(to, numbers->timestamp); break;
        case 'K': to = write_number(to, row->key_length); break;
        case 'S': to = write_number(to, row->value_length); break;
        case 'h': to = write_headers(to, row, part); break;
        case TEXT: to = write_text(to, row, numbers, part); break;
        case JSON: to = write_json(to, row, numbers, part); break;
        case 'R': for (int shift = 24; shift >= 0; shift -= 8) *to++ = row->value_length >> shift;
      }
    }
    output_bytes = to - memory.output;
  }
  return row_count;
}
