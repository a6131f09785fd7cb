import { Args, Flags, settings } from '@oclif/core'
import { describe, expect, test } from 'vitest'
import { BaseCommand, EXIT } from '../../src/cli/base/base-command.ts'
import { sizeFlag } from '../../src/cli/flags/common.ts'
import { CorruptBatchError, OutOfOrderSequenceError } from '../../src/base/errors.ts'
import { replaceProperty, runCommand } from '../support/run-command.ts'

type Behaviour = (this: Probe) => unknown

let behaviour: Behaviour = () => undefined

/** Does what the test asks for. */
class Probe extends BaseCommand<unknown> {
  static override id = 'probe'
  static override enableJsonFlag = true
  static override args = { path: Args.string() }
  static override flags = { size: sizeFlag(), kind: Flags.option({ options: ['a', 'b'] })() }

  get layoutWidth(): number {
    return this.width
  }

  async run(): Promise<unknown> {
    await this.parse(Probe)
    const result = behaviour.call(this)
    if (result === EXIT.different) this.setExitStatus(EXIT.different)
    this.print('done')
    return result
  }
}

class Writer extends Probe {
  protected override exitStatusOf(): 1 {
    return EXIT.failed
  }
}

const damage = new CorruptBatchError('crc differs: stored 0x01, computed 0x02', {
  file: '/data/orders-0/00000000000000000042.log',
  position: 8192,
  offset: 9007199254740993n,
  hint: '"kafkats truncate --to-offset 9007199254740993" keeps everything before it',
})

function run(
  argv: string[],
  does: Behaviour = () => undefined,
  command = Probe,
  options: { readonly columns?: number } = {},
) {
  behaviour = does
  return runCommand(command, argv, options)
}

function throwing(error: unknown): Behaviour {
  return () => {
    throw error
  }
}

describe('lines', () => {
  const path = `/data/${'a-long-topic-name-'.repeat(6)}0`
  const error = new CorruptBatchError('crc differs', {
    file: path,
    position: 7,
    hint: 'one two three four five six seven eight nine ten eleven twelve thirteen fourteen',
  })

  test('break at the width that is given, and a word that is longer stays whole', async () => {
    const { stderr } = await run([], throwing(error), Probe, { columns: 40 })
    expect(stderr).toBe(
      [
        'Error: crc differs',
        `(${path},`,
        'byte 7) [CORRUPT_MESSAGE]',
        'Hint: one two three four five six seven',
        'eight nine ten eleven twelve thirteen',
        'fourteen\n',
      ].join('\n'),
    )
  })

  test('do not break in tests, however long a path is', async () => {
    const { stderr } = await run([], throwing(error))
    expect(stderr.split('\n')).toHaveLength(3)
  })

  test.each([
    ['no terminal', false, undefined, 80],
    ['a narrow terminal', true, 40, 80],
    ['a wide terminal', true, 132, 132],
  ])('are laid out for %s', async (_, isTTY, terminalColumns, width) => {
    let found: unknown
    await run([], function (this: Probe) {
      const { columns } = settings
      settings.columns = undefined
      const release = [
        replaceProperty(process.stdout, 'isTTY', isTTY),
        replaceProperty(process.stdout, 'columns', terminalColumns),
      ]
      found = this.layoutWidth
      for (const each of release) each()
      settings.columns = columns
    })
    expect(found).toBe(width)
  })
})

describe('BaseCommand', () => {
  test('prints human-readable text, and status 0', async () => {
    expect(await run([])).toMatchObject({ stdout: 'done\n', stderr: '', exitStatus: 0 })
  })

  test('prints one JSON document with exact int64', async () => {
    const { stdout, exitStatus } = await run(['--json'], () => ({ offset: 2n ** 63n - 1n, a: [] }))
    expect(stdout).toBe('{\n  "offset": 9223372036854775807,\n  "a": []\n}\n')
    expect(exitStatus).toBe(0)
  })

  test('ends with the status that was set', async () => {
    expect((await run([], () => EXIT.different)).exitStatus).toBe(4)
  })

  test('shows damage with its place and the hint, status 3', async () => {
    const { stdout, stderr, exitStatus } = await run([], throwing(damage), Probe, { columns: 80 })
    expect(stdout).toBe('')
    expect(stderr).toMatchInlineSnapshot(`
      "Error: crc differs: stored 0x01, computed 0x02
      (/data/orders-0/00000000000000000042.log, byte 8192, offset 9007199254740993)
      [CORRUPT_MESSAGE]
      Hint: "kafkats truncate --to-offset 9007199254740993" keeps everything before it
      "
    `)
    expect(exitStatus).toBe(3)
  })

  test('reports damage as JSON', async () => {
    const { stdout, stderr, exitStatus } = await run(['--json'], throwing(damage))
    expect(stdout).toMatchInlineSnapshot(`
      "{
        "error": {
          "code": "KAFKATS_CORRUPT_BATCH",
          "kafkaError": "CORRUPT_MESSAGE",
          "message": "crc differs: stored 0x01, computed 0x02",
          "file": "/data/orders-0/00000000000000000042.log",
          "position": 8192,
          "offset": 9007199254740993,
          "hint": "\\"kafkats truncate --to-offset 9007199254740993\\" keeps everything before it"
        }
      }
      "
    `)
    expect(stderr).toBe('')
    expect(exitStatus).toBe(3)
  })

  test('a command can choose the exit status of an error', async () => {
    expect((await run([], throwing(damage), Writer)).exitStatus).toBe(1)
  })

  test('a refusal is status 1', async () => {
    const { stderr, exitStatus } = await run([], throwing(new OutOfOrderSequenceError('7 after 5')))
    expect(stderr).toBe('Error: 7 after 5 [OUT_OF_ORDER_SEQUENCE_NUMBER]\n')
    expect(exitStatus).toBe(1)
  })

  test.each([
    [['--nope'], 'Error: Nonexistent flag: --nope\n'],
    [['a', 'b'], 'Error: Unexpected argument: b\n'],
    [['--kind', 'c'], 'Error: Expected --kind=c to be one of: a, b\n'],
    [
      ['--size', '5XB'],
      'Error: --size: "5XB" is not a size: give a number of bytes, or a size such as 64KiB or 1GiB\n',
    ],
  ])('wrong usage %j is status 2', async (argv, message) => {
    const { stdout, stderr, exitStatus } = await run(argv)
    expect(stdout).toBe('')
    const help = '"kafkats probe --help"'
    const hint = argv.includes('--nope')
      ? `probe takes --json; ${help} lists all flags`
      : `see ${help}`
    expect(stderr).toBe(`${message}Hint: ${hint}\n`)
    expect(exitStatus).toBe(2)
  })

  test('wrong usage with --json is JSON too', async () => {
    const { stdout, exitStatus } = await run(['--size', 'x', '--json'])
    expect(JSON.parse(stdout)).toEqual({
      error: {
        code: 'KAFKATS_INVALID_ARGUMENT',
        message:
          '--size: "x" is not a size: give a number of bytes, or a size such as 64KiB or 1GiB',
        hint: 'see "kafkats probe --help"',
      },
    })
    expect(exitStatus).toBe(2)
  })

  test('reports what the operating system refused, status 1', async () => {
    const error = Object.assign(new Error("ENOENT: no such file or directory, open '/x'"), {
      code: 'ENOENT',
      errno: -2,
      syscall: 'open',
      path: '/x',
    })
    const { stderr, exitStatus } = await run([], throwing(error))
    expect(stderr).toBe('Error: /x: no such file or directory\n')
    expect(exitStatus).toBe(1)
  })

  test('a reader that went away is not a failure', async () => {
    const error = Object.assign(new Error('write EPIPE'), { code: 'EPIPE', errno: -32 })
    expect(await run([], throwing(error))).toMatchObject({ stdout: '', stderr: '', exitStatus: 0 })
  })

  test('an error of our own making names itself unexpected', async () => {
    const { stderr, exitStatus } = await run([], throwing(new TypeError('x is undefined')))
    expect(stderr).toMatch(/^Error: x is undefined\nHint: .*DEBUG=\*/)
    expect(exitStatus).toBe(1)
  })
})
