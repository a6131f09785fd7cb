// Turns a key or value into its JSON, by a plan that is compiled from its schema. src/formats/decode/loop/decode-loop.ts calls this, and
// the decoders beside it do the same work in TypeScript.
#include "decode.h"

enum { MAX_FIELDS = 1024, VARINT = 0, EIGHT_BYTES = 1, WITH_LENGTH = 2, FOUR_BYTES = 5 };

// Where the occurrences of a Protobuf field lie, with their tags.
typedef struct { const uint8_t *start, *end; } Span;

static Span spans_by_depth[MAX_DEPTH][MAX_FIELDS];
static bool is_text;

EXPORT("decodeMemory") void *decode_memory(void) { return &memory; }

// The length of Avro's bytes is in zigzag, and that of Protobuf's is not.
INLINE uint64_t read_size(const Node *node) { return node->size ?: node->wire == WITH_LENGTH ? read_unsigned() : read_signed(); }

static bool put_value(const Node *node, int depth);
INLINE bool put_item(const Node *node, int depth) {
  return (node->kind == STRING ? put_string(read_size(node), false) : put_value(node, depth)) && (*to++ = ',');
}

static bool put_record(const Node *record, int depth) {
  *to++ = '{';
  for (const Node *field = record->inner; field < record->inner + record->count; field++)
    if (!put_text(field->name) || !put_item(field, depth + 1)) return false;
  return put_closing('}');
}

// An array or map of Avro is a series of blocks that ends with an empty one. A negative count is followed by the size of its block.
static bool put_blocks(const Node *node, int depth) {
  Keys *keys = new_keys(depth);
  *to++ = node->kind == MAP ? '{' : '[';
  for (int64_t count; (count = read_signed()) != 0;) {
    uint64_t left = count < 0 ? (read_unsigned(), -(uint64_t)count) : count;
    if (!has_bytes(left)) return false;
    for (; left > 0; left--) {
      const uint8_t *key = to;
      if (node->kind == MAP && !(put_string(read_signed(), false) && put_colon(keys, key))) return false;
      if (!put_item(node->inner, depth + 1)) return false;
    }
  }
  return put_closing(node->kind == MAP ? '}' : ']');
}

// Declines unknown fields, two fields of a oneof, and a field that comes twice, unless it is repeated and its items are neighbours.
INLINE bool find_fields(const Node *message, Span *spans, const uint8_t *stop) {
  for (uint32_t i = 0; i < message->count; i++) spans[i].start = NULL;
  for (uint32_t i = 0, oneofs = 0; at < stop;) {
    const uint8_t *start = at;
    uint64_t tag = read_unsigned(), wire = tag & 7;
    uint64_t size = wire == VARINT ? (read_unsigned(), 0) : wire == WITH_LENGTH ? read_unsigned() : wire == EIGHT_BYTES ? 8 : 4;
    if (!has_bytes(size) || (at += size) > stop || message->count == 0) return false;
    // Most fields come in the order of the plan, so the search begins at the last one.
    for (uint32_t first = i; message->inner[i].number != tag >> 3;)
      if ((i = i + 1 < message->count ? i + 1 : 0) == first) return false;
    const Node *field = &message->inner[i];
    if ((wire != field->wire && !(wire == WITH_LENGTH && field->label == REPEATED)) || oneofs & field->oneof) return false;
    if (spans[i].start == NULL) spans[i].start = start;
    else if (field->label < REPEATED || spans[i].end != start) return false;
    spans[i].end = at;
    oneofs |= field->oneof;
  }
  return true;
}

INLINE bool put_entry(const Node *key, const Node *value, Keys *keys, int depth) {
  const uint8_t *start = to;
  if (key->kind != STRING) *to++ = '"';
  if (*at++ != (1 << 3 | key->wire) || !put_value(key, depth)) return false;
  if (key->kind != STRING) *to++ = '"';
  return put_colon(keys, start) && *at++ == (2 << 3 | value->wire) && put_item(value, depth);
}

// Writes a repeated field, packed or not, or a map.
static bool put_occurrences(const Node *field, const uint8_t *stop, int depth) {
  Keys *keys = new_keys(depth++);
  *to++ = field->label == ENTRIES ? '{' : '[';
  while (at < stop) {
    if ((read_unsigned() & 7) == field->wire && field->label == REPEATED) {
      if (!put_item(field, depth)) return false;
      continue;
    }
    uint32_t size = read_unsigned();
    const uint8_t *after = at + size;
    if (field->label == ENTRIES && !put_entry(&field->inner[0], &field->inner[1], keys, depth)) return false;
    while (field->label == REPEATED && at < after) if (!put_item(field, depth)) return false;
    if (at != after) return false;
  }
  return put_closing(field->label == ENTRIES ? '}' : ']') && (*to++ = ',');
}

// The fields are printed in the order of the plan, so a first pass finds them.
static bool put_message(const Node *message, uint64_t size, int depth) {
  if (!has_bytes(size) || message->count > MAX_FIELDS) return false;
  const uint8_t *stop = at + size;
  Span *span = spans_by_depth[depth];
  if (!find_fields(message, span, stop)) return false;
  *to++ = '{';
  for (const Node *field = message->inner; field < message->inner + message->count; field++, span++) {
    if (span->start == NULL) {
      if (field->label == REQUIRED || !put_text(field->unset)) return false;
      continue;
    }
    at = span->start;
    if (!put_text(field->name)) return false;
    if (!(field->label < REPEATED ? (read_unsigned(), put_item(field, depth + 1)) : put_occurrences(field, span->end, depth))) return false;
  }
  at = stop;
  return put_closing('}');
}

// Connect's decimal has its unscaled value, its precision and its scale in the fields 1 to 3.
static bool put_decimal_message(uint64_t size) {
  if (!has_bytes(size)) return false;
  const uint8_t *stop = at + size;
  if (*at++ != (1 << 3 | WITH_LENGTH) || !has_bytes(size = read_unsigned())) return false;
  const uint8_t *unscaled = at;
  if ((at += size) < stop && *at == 2 << 3) at++, read_unsigned();
  uint64_t scale = at < stop && *at == 3 << 3 ? (at++, read_unsigned()) : 0;
  return at == stop && (at = unscaled, put_decimal(size, scale)) && (at = stop);
}

INLINE bool put_symbol(const Node *node, int64_t number) {
  bool is_dense = (uint64_t)number < node->count && node->inner[number].number == number;
  for (uint32_t i = is_dense ? number : 0; i < node->count; i++) if (node->inner[i].number == number) return put_text(node->inner[i].name);
  return false;
}

static bool put_unquoted(uint64_t size) {
  is_text = true;
  return has_bytes(size) && is_utf8(at, at + size) && put_text((Text){at, size}) && (at += size);
}

static bool put_json(void) {
  int form = at < end && has_room(end - at) ? json_form(at, (uint8_t *)end) : 0;
  if (form == 1) to = copy(to, at, end - at), at = end;
  for (bool is_quoted = false; form == 2 && at < end; at++) {
    if (*at == '\\') *to++ = *at++;
    else is_quoted ^= *at == '"';
    if (is_quoted || *at > ' ') *to++ = *at;
  }
  return form != 0;
}

static bool put_value(const Node *node, int depth) {
  if (at > end || !has_room(0) || depth >= MAX_DEPTH) return false;
  switch (node->kind) {
    case OTHER: return false;
    case NOTHING: return (to = WRITE(to, "null"));
    case BOOLEAN: return (to = *at ? WRITE(to, "true") : WRITE(to, "false")), *at++ <= 1;
    case FLOAT: return put_real(LOAD(float), true);
    case DOUBLE: return put_real(LOAD(double), false);
    case STRING: case BYTES: return put_string(read_size(node), node->kind == BYTES);
    case TEXT: return put_unquoted(read_size(node));
    case DECIMAL: return put_decimal(read_size(node), node->scale);
    case ENUM: return put_symbol(node, read_signed());
    case UNION: {
      uint64_t branch = read_signed();
      return branch < node->count && put_value(&node->inner[branch], depth + 1);
    }
    case ARRAY: case MAP: return put_blocks(node, depth);
    case RECORD: return put_record(node, depth);
    case SINT32: return put_within(read_signed(), INT32_MIN, INT32_MAX);
    case SINT64: return put_long(read_signed());
    case INT32: return put_within(read_unsigned(), INT32_MIN, INT32_MAX);
    case INT64: return put_long(read_unsigned());
    case UINT32: return put_within(read_unsigned(), 0, UINT32_MAX);
    case UINT64: return put_within(read_unsigned(), 0, INT64_MAX);
    case FIXED32: return put_long(LOAD(uint32_t));
    case SFIXED32: return put_long(LOAD(int32_t));
    case FIXED64: return put_within(LOAD(int64_t), 0, INT64_MAX);
    case SFIXED64: return put_long(LOAD(int64_t));
    case NUMBERED_ENUM: return put_symbol(node, read_unsigned());
    case DECIMAL_MESSAGE: return put_decimal_message(read_unsigned());
    case MESSAGE: return put_message(node, depth == 0 ? end - at : read_unsigned(), depth);
    case WHOLE_JSON: return put_json();
    case WHOLE_TEXT: return put_unquoted(end - at);
    case WHOLE_INT: return put_long((int32_t)__builtin_bswap32(LOAD(uint32_t)));
    case WHOLE_LONG: return put_long(__builtin_bswap64(LOAD(uint64_t)));
  }
}

// Returns the address after the JSON, its negative after a text, or 0. A string that the plan has not made a text is declined.
EXPORT("decodeValue") int32_t decode_value(const Node *plan, const uint8_t *start, int32_t size, uint8_t *output) {
  at = start, end = start + size, to = output, is_text = false;
  if (!put_value(plan, 0) || at != end || !has_room(0)) return 0;
  return is_text ? -(int32_t)to : *output == '"' ? 0 : (int32_t)to;
}

// Returns the address after the copy, or 0.
EXPORT("decodeCopy") uint8_t *decode_copy(const uint8_t *start, int32_t size, uint8_t *output) {
  to = output;
  return put_text((Text){start, size}) ? to : NULL;
}
