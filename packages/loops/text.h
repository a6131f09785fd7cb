// UTF-8 and the strings of JSON.
#pragma once
#include "loops.h"

static const char HEX_DIGITS[] = "0123456789abcdef";

INLINE bool is_digit(uint32_t byte) { return byte - '0' < 10; }
INLINE bool is_hex(uint32_t byte) { return is_digit(byte) || (byte | 0x20) - 'a' < 6; }

// The size of the character beyond ASCII at `at`, or 0. The well-formed sequences are those of table 3-7 of the Unicode Standard.
INLINE int32_t utf8_size(const uint8_t *at) {
  uint32_t first = *at;
  if (first < 0xe0) return first >= 0xc2 && (at[1] & 0xc0) == 0x80 ? 2 : 0;
  uint32_t least = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
  uint32_t most = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
  if (first > 0xf4 || at[1] < least || at[1] > most || (at[2] & 0xc0) != 0x80) return 0;
  return first < 0xf0 ? 3 : (at[3] & 0xc0) == 0x80 ? 4 : 0;
}

INLINE bool is_utf8(const uint8_t *at, const uint8_t *end) {
  while (at < end) {
    if (*at < 0x80) {
      at += __builtin_ctz(wasm_i8x16_bitmask(wasm_v128_load(at)) | 1 << VECTOR_BYTES);
      continue;
    }
    int32_t size = utf8_size(at);
    if (size == 0 || (at += size) > end) return false;
  }
  return true;
}

INLINE uint8_t *write_utf8(uint8_t *to, uint32_t code) {
  int following = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
  *to++ = following == 0 ? code : 0xff80 >> following | code >> 6 * following;
  while (following-- > 0) *to++ = 0x80 | (code >> 6 * following & 0x3f);
  return to;
}

// A bit for each byte that a string of JSON escapes.
INLINE uint32_t json_marks(v128_t bytes) {
  return wasm_i8x16_bitmask(EQUAL(bytes, '"') | EQUAL(bytes, '\\') | wasm_u8x16_lt(bytes, wasm_i8x16_splat(' ')));
}

// Writes one of those bytes as JSON.stringify does.
INLINE uint8_t *write_json_escape(uint8_t *to, uint8_t byte) {
  static const char letters[' '] = {['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f', ['\r'] = 'r'};
  to[0] = '\\';
  if ((to[1] = byte >= ' ' ? byte : letters[byte])) return to + 2;
  uint8_t escape[] = {'u', '0', '0', '0' + (byte >> 4), HEX_DIGITS[byte & 15]};
  __builtin_memcpy(to + 1, escape, sizeof escape);
  return to + 1 + sizeof escape;
}

// The UTF-16 unit of an escape such as \u00fc, or -1. A letter has bit 6 set, and its low bits are 9 less than its value.
INLINE int32_t unit_at(const uint8_t *at) {
  if (at[0] != '\\' || at[1] != 'u') return -1;
  int32_t unit = 0;
  for (int i = 2; i < 6; i++) {
    if (!is_hex(at[i])) return -1;
    unit = unit << 4 | ((at[i] & 0xf) + 9 * (at[i] >> 6));
  }
  return unit;
}

// Writes the text of the string that begins with the quote at `at`, and moves `*text` past it. Returns the address after the string.
// Returns NULL for an invalid string, for half a surrogate pair, and if a part of the text would begin at `limit` or later.
INLINE const uint8_t *unescape(const uint8_t *at, uint8_t **text, const uint8_t *limit) {
  static const uint8_t ESCAPED[256] = {['"'] = '"', ['\\'] = '\\', ['/'] = '/', ['b'] = '\b', ['f'] = '\f', ['n'] = '\n', ['r'] = '\r', ['t'] = '\t'};
  uint8_t *to = *text;
  for (at++; *at != '"';) {
    if (to >= limit || *at < ' ') return NULL;
    if (*at != '\\') {
      v128_t bytes = wasm_v128_load(at);
      int plain = __builtin_ctz(json_marks(bytes) | 1 << VECTOR_BYTES);
      wasm_v128_store(to, bytes);
      at += plain, to += plain;
    } else if ((*to = ESCAPED[at[1]])) {
      at += 2, to++;
    } else {
      int32_t code = unit_at(at);
      if (code < 0) return NULL;
      at += 6;
      if ((code & 0xf800) == 0xd800) {
        int32_t second = unit_at(at);
        if (code >= 0xdc00 || (second & 0xfc00) != 0xdc00) return NULL;
        code = 0x10000 + ((code & 0x3ff) << 10 | (second & 0x3ff));
        at += 6;
      }
      to = write_utf8(to, code);
    }
  }
  *text = to;
  return at + 1;
}

// The address after a value of JSON, or NULL if TypeScript has to judge it. A zero byte must end the input. json.c has these functions.
const uint8_t *after_json(const uint8_t *at);
int json_form(const uint8_t *start, uint8_t *end);
