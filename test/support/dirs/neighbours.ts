import {
  copyFileSync,
  cpSync,
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'

/** Changes to a directory that make a reported input into one that nobody has reported yet. */

type Random = () => number

/** Values that counts, sizes, offsets and times of a file may have only by damage. */
const EXTREMES = [
  0n,
  1n,
  -1n,
  2n ** 31n - 1n,
  -(2n ** 31n),
  2n ** 32n,
  2n ** 63n - 1n,
  -(2n ** 63n),
]
const ENDINGS = [
  '.log',
  '.index',
  '.timeindex',
  '.txnindex',
  '.snapshot',
  '.swap',
  '.cleaned',
  '.deleted',
  ' (copy)',
  '~',
]
const MAX_BYTES = 64 * 1024

class Dice {
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
  }

  below(bound: number): number {
    return Math.floor(this.#random() * bound)
  }

  one<T>(choices: readonly T[]): T {
    const choice = choices[this.below(choices.length)]
    if (choice === undefined) throw new Error('there is nothing to choose from')
    return choice
  }
}

type Change = (path: string, dice: Dice) => string

/** Writes what `change` makes of the bytes of a file. */
const rewrite =
  (change: (bytes: Buffer, dice: Dice) => Buffer): Change =>
  (path, dice) => {
    const bytes = readFileSync(path)
    const changed = change(bytes, dice)
    writeFileSync(path, changed)
    return `${bytes.length} to ${changed.length} bytes`
  }

const CHANGES: Readonly<Record<string, Change>> = {
  'a flipped bit': rewrite((bytes, dice) => {
    const at = dice.below(bytes.length)
    if (bytes.length > 0) bytes[at] = (bytes[at] ?? 0) ^ (1 << dice.below(8))
    return bytes
  }),
  'an extreme number': rewrite((bytes, dice) => {
    const field = Buffer.alloc(8)
    field.writeBigInt64BE(dice.one(EXTREMES))
    field.copy(bytes, dice.below(bytes.length), dice.one([0, 4]))
    return bytes
  }),
  'a field of the first batch': rewrite((bytes, dice) => {
    const field = Buffer.alloc(8)
    field.writeBigInt64BE(dice.one(EXTREMES))
    field.copy(bytes, dice.one([0, 8, 12, 16, 21, 23, 27, 35, 43, 51, 53, 57]), dice.one([0, 4, 6]))
    return bytes
  }),
  'zeros inside': rewrite((bytes, dice) => {
    const at = dice.below(bytes.length)
    return bytes.fill(0, at, Math.min(bytes.length, at + 1 + dice.below(2000)))
  }),
  'a cut end': rewrite((bytes, dice) => bytes.subarray(0, dice.below(bytes.length))),
  'nothing left': rewrite(() => Buffer.alloc(0)),
  'zeros at the end': rewrite((bytes, dice) =>
    Buffer.concat([bytes, Buffer.alloc(dice.one([1, 7, 8, 12, 34, 61, 4096]))]),
  ),
  'a part of it again': rewrite((bytes, dice) =>
    Buffer.concat([bytes, bytes.subarray(dice.below(bytes.length))]),
  ),
  'two parts exchanged': rewrite((bytes, dice) => {
    const at = dice.below(bytes.length)
    return Buffer.concat([bytes.subarray(at), bytes.subarray(0, at)])
  }),
  'other digits': rewrite((bytes, dice) => {
    const digit = dice.one(['0', '9', '-1', '99999999999999999999', ' ', 'x', '\n'])
    const text = bytes.toString('latin1')
    const at = text.search(/\d/)
    return Buffer.from(text.slice(0, at) + digit + text.slice(at + 1), 'latin1')
  }),
  'another ending': (path, dice) => {
    const to = path.replace(/(\.\w+)?$/, dice.one(ENDINGS))
    return moved(path, to)
  },
  'an ending more': (path, dice) => moved(path, path + dice.one(ENDINGS)),
  'another offset': (path, dice) => {
    const to = basename(path).replace(/^\d{20}/, (digits) => {
      const offset = BigInt(digits) + dice.one([1n, -1n, 100n, 2n ** 31n, 2n ** 62n])
      return (offset < 0n ? 0n : offset).toString().padStart(20, '0')
    })
    return moved(path, join(dirname(path), to))
  },
  'no file': (path) => {
    rmSync(path)
    return 'removed'
  },
  'the contents of another': (path, dice) => {
    const others = filesIn(dirname(path))
    const other = dice.one(others)
    if (other !== path) copyFileSync(other, path)
    return `those of ${basename(other)}`
  },
  'its directory under another name': (path, dice) => {
    const from = dirname(path)
    const to = join(
      dirname(from),
      dice.one(['copy-0', 'orders-1', 'orders-00', 'copy', 'a b-0', 'é-0']),
    )
    if (!existsSync(to)) cpSync(from, to, { recursive: true })
    return to
  },
}

function moved(from: string, to: string): string {
  renameSync(from, to)
  return `to ${basename(to)}`
}

function filesIn(dir: string): string[] {
  return readdirSync(dir)
    .map((name) => join(dir, name))
    .filter((path) => lstatSync(path).isFile())
    .sort()
}

/** Harms up to three files of a log directory and its partitions. Returns what was done. */
export function makeNeighbour(logDir: string, random: Random): string[] {
  const dice = new Dice(random)
  return Array.from({ length: 1 + dice.below(3) }, () => {
    const directories = readdirSync(logDir, { withFileTypes: true }).filter((entry) =>
      entry.isDirectory(),
    )
    const dirs = directories.map(({ name }) => join(logDir, name)).sort()
    const inPartitions = dirs.flatMap(filesIn)
    // Files of the root are few, and as likely as all others.
    const files = dice.below(4) === 0 ? filesIn(logDir) : inPartitions
    const small = files.filter((path) => lstatSync(path).size <= MAX_BYTES)
    if (small.length === 0) return 'nothing'
    const path = dice.one(small)
    const name = dice.one(Object.keys(CHANGES))
    return `${path.slice(logDir.length + 1)}: ${name}, ${CHANGES[name]?.(path, dice) ?? ''}`
  })
}
