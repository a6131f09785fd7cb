import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseJsonWith } from '../../../src/base/text/exact-json.ts'
import { jsonTextOf } from '../../../src/formats/decode/json-text.ts'
import {
  AVRO_SCHEMAS,
  JSON_SCHEMAS,
  PROTOBUF_SCHEMAS,
  type Typed,
} from '../../support/random-schemas.ts'
import { type SchemaFormat, SchemaLog } from '../../support/schema-log.ts'

/** Numbers are compared as they are written, and none equals a string. */
const parse = (text: string): unknown => parseJsonWith(text, (digits) => Symbol.for(digits))

test.each<[SchemaFormat, number, fc.Arbitrary<Typed>]>([
  ['avro', 60, AVRO_SCHEMAS],
  ['protobuf', 25, PROTOBUF_SCHEMAS],
  ['json-schema', 15, JSON_SCHEMAS],
])('random records of %s come back from append and read', async (format, numRuns, types) => {
  const cases = types.chain(([schema, values]) =>
    fc.tuple(fc.constant(schema), fc.array(fc.option(values).map(jsonTextOf), { minLength: 10 })),
  )
  const property = fc.property(cases, async ([schema, values]) => {
    const log = new SchemaLog(format, schema)
    const { exitStatus, stderr } = await log.appendValues(...values)
    expect(exitStatus, stderr).toBe(0)
    expect(parse(`[${(await log.values()).join()}]`)).toEqual(parse(`[${values.join()}]`))
  })
  await fc.assert(property, { numRuns })
})
