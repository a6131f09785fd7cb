/** Loads on the schema registry. */
import assert from 'node:assert/strict'
import type { Attack } from './scenario.ts'

const many = (count: number, item: (i: number) => string, separator = ','): string =>
  Array.from({ length: count }, (_, i) => item(i + 1)).join(separator)

/** Schemas that are costly to parse or to compare, with the error code of their second version. */
const SCHEMAS: readonly (readonly [
  type: string,
  text: (version: number) => string,
  code?: number,
])[] = [
  [
    'AVRO',
    (v) =>
      `{"type":"record","name":"R","fields":[${many(20_000 - v, (i) => `{"name":"f${i}","type":"int"}`)}]}`,
  ],
  ['PROTOBUF', (v) => many(15_000 + v, (i) => `message M${i} { optional M1 m = 1; }`, ' ')],
  ['JSON', (v) => `{"enum":[${many(100_000 + v, String)}]}`],
  ['JSON', (v) => `{"anyOf":[${many(5000 + v, (i) => `{"const":${v * i}}`)}]}`, 42209],
  ['JSON', () => `${'['.repeat(400_000)}${']'.repeat(400_000)}`, 42209],
  ['AVRO', () => ' '.repeat(20_000_000), 42209],
]

export const REGISTRY_ATTACKS: readonly Attack[] = [
  {
    name: 'costly-schemas',
    guard: "the registry's own thread, and its limits",
    load: '24 clients register the widest, the deepest and oversized schemas',
    registry: true,
    run: async (_, __, httpPort) => {
      const startedAt = performance.now()
      const clients = [SCHEMAS, SCHEMAS, SCHEMAS, SCHEMAS]
        .flat()
        .map(async ([schemaType, text, code], subject) => {
          for (const version of [1, 2]) {
            const response = await fetch(
              `http://127.0.0.1:${httpPort}/subjects/${subject}/versions`,
              {
                method: 'POST',
                headers: { 'content-type': 'application/json' },
                body: JSON.stringify({ schemaType, schema: text(version) }),
              },
            )
            const answer = (await response.json()) as { error_code?: number; message?: string }
            if (version === 2) assert.equal(answer.error_code, code, answer.message)
          }
        })
      await Promise.all(clients)
      return `${2 * clients.length} requests in ${(performance.now() - startedAt).toFixed(0)} ms`
    },
  },
]
