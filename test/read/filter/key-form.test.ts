import { expect, test } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import { keyFormHint } from '../../../src/read/filter/key-form.ts'
import { runCommand } from '../../support/run-command.ts'
import { avroRecord, SchemaLog } from '../../support/schema-log.ts'

test.each<[string, string, string?]>([
  ['{"id2": 1}', '95', shellQuoted('{"id2": 95}')],
  ['{"id":"a"}', '95', shellQuoted('{"id":"95"}')],
  ['"a"', 'b', shellQuoted('"b"')],
  ['Struct{id=1}', '95', shellQuoted('Struct{id=95}')],
  ['{"a":1,"b":2}', '95', '--key-regex'],
  ['{"id":1}', '{"id": 95}', 'exactly that form'],
  ['{"id":1}', '{"id":"95"}', 'exactly that form'],
  ['{"id":1}', 'ada', 'exactly that form'],
  ['{"id":1}', '{"id":95}'],
  ['ada', '95'],
])('among keys like %s, the key %s gets the hint %s', (key, wanted, hint) => {
  expect(keyFormHint(Buffer.from(key), [Buffer.from(wanted)])).toEqual(
    hint && expect.stringContaining(hint),
  )
})

test.each(['avro', 'connect', 'json', undefined])(
  'the hint with the decoder %s finds the key',
  async (decoder) => {
    const { dir, schema } = new SchemaLog('avro', avroRecord({ id: 'int' }))
    const bySchema = decoder === 'avro' ? ['--key-schema', schema] : []
    const stdin = [{ id: 1 }, { id: 95 }]
      .map(
        (payload) =>
          `${JSON.stringify(decoder === 'connect' ? { schema: null, payload } : payload)}|v\n`,
      )
      .join('')
    await runCommand(Append, [dir, '-K', '|', ...bySchema], { stdin })
    const words = [dir, ...bySchema, ...(decoder ? ['--key-decoder', decoder] : [])]
    for (const { stderr } of [
      await runCommand(Read, [...words, '--key=95']),
      await runCommand(Read, [...words, '--key=95', '--latest-per-key', '--count']),
    ])
      expect(stderr).toContain(`look like {"id":1}; try --key ${shellQuoted('{"id":95}')}`)
    const erased = await runCommand(Erase, [...words, '--key=95', '--dry-run'])
    expect(erased.stderr).toContain(`look like {"id":95}; try --key ${shellQuoted('{"id":95}')}`)
    const found = await runCommand(Read, [...words, '--key={"id":95}', '--template=%o'])
    expect(found).toMatchObject({ stdout: '1', stderr: '' })
  },
)
