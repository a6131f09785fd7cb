/** The flags and the kinds of flags that many commands share. */
import { Flags } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseConfig, parseOffset, parseSize, parseTime } from './parse.ts'
import type { Encoding } from '../../read/print/record-json.ts'

/** The encodings in which the bytes of keys and values can be written as text. */
export const ENCODINGS = ['utf8', 'base64', 'hex'] as const

/** Defines a flag that takes a size such as `64KiB`, and gives it in bytes. */
export const sizeFlag = Flags.custom<number>({
  helpValue: 'SIZE',
  parse: (text) => Promise.resolve(parseSize(text)),
})

/**
 * Defines a flag that takes a time (see {@link parseTime}), and gives it in milliseconds since
 * 1970. `noCacheDefault` keeps a default out of oclif's manifest, which is JSON and cannot hold a
 * bigint.
 */
export const timeFlag = Flags.custom<bigint>({
  helpValue: 'TIME',
  noCacheDefault: true,
  parse: (text) => Promise.resolve(parseTime(text)),
})

/** Defines a flag that takes a log offset. */
export const offsetFlag = Flags.custom<bigint>({
  helpValue: 'N',
  noCacheDefault: true,
  parse: (text) => Promise.resolve(parseOffset(text)),
})

/**
 * Defines the repeatable flag `--config name=value`. Declare it as `config: configFlag()`, and read
 * it with `parseConfig(flags.config ?? [])`.
 */
export const configFlag = Flags.custom<string[]>({
  summary: 'Set a topic config by its Kafka name; repeatable.',
  helpValue: 'NAME=VALUE',
  helpGroup: 'SETTINGS',
  multiple: true,
  // A greedy flag would take a directory that follows it as another config.
  multipleNonGreedy: true,
  parse: (text) => {
    parseConfig([text])
    // oclif types the parser of a repeatable flag by the whole list, but calls it for each value.
    return Promise.resolve(text as unknown as string[])
  },
})

/** `--now TIME`, which replaces the clock of a command. */
export const nowFlag = timeFlag({
  summary: 'Use TIME instead of the current time.',
  helpGroup: 'SETTINGS',
})

/** `--kafka-version`, for commands whose bytes or output differ between releases. */
export const kafkaVersionFlag = Flags.string({
  summary: 'Behave like this release of Kafka [default: 4.1].',
  helpValue: 'VERSION',
  helpGroup: 'SETTINGS',
})

/** `--accept-loss`, for a command that opens a log for writing. */
export const acceptLossFlag = Flags.boolean({
  summary: 'Remove valid records that follow damage, and give up lost offsets.',
  helpGroup: 'SAFETY',
})

/** `--follow-links`, for a command that writes. */
export const followLinksFlag = Flags.boolean({
  summary: 'Write through a symbolic link that leads out of the log directory.',
  helpGroup: 'SAFETY',
})

/** Returns the time of `--now`, or else the current time, in milliseconds since 1970. */
export function nowOf(flag: bigint | undefined): bigint {
  return flag ?? BigInt(Date.now())
}

/**
 * The flags `--encoding`, `--key-encoding` and `--value-encoding`. A command spreads them into its
 * `flags`.
 */
export const encodingFlags = {
  encoding: Flags.option({
    summary: 'Represent keys and values in this text encoding.',
    options: ENCODINGS,
    helpGroup: 'FORMAT',
    default: 'utf8' as const,
  })(),
  'key-encoding': Flags.option({
    summary: 'Use this encoding for keys instead.',
    options: ENCODINGS,
    helpGroup: 'FORMAT',
  })(),
  'value-encoding': Flags.option({
    summary: 'Use this encoding for values and header values instead.',
    options: ENCODINGS,
    helpGroup: 'FORMAT',
  })(),
}

/**
 * Returns the encodings of keys and of values. `--key-encoding` and `--value-encoding` override
 * `--encoding`.
 */
export function encodingsOf(flags: {
  readonly encoding: Encoding
  readonly 'key-encoding'?: Encoding | undefined
  readonly 'value-encoding'?: Encoding | undefined
}): { readonly key: Encoding; readonly value: Encoding } {
  return {
    key: flags['key-encoding'] ?? flags.encoding,
    value: flags['value-encoding'] ?? flags.encoding,
  }
}

export const threadsFlag = Flags.integer({
  summary:
    'Use N threads, of which the codecs take up to 4 [default: what the cores and the free memory allow for a large job; otherwise 1].',
  helpValue: 'N',
  min: 1,
  max: 256,
})

/**
 * Defines a flag that takes a rate in records per second. As in Kafka's ThroughputThrottler, a
 * negative rate means no limit.
 */
export const throughputFlag = Flags.custom<number>({
  summary: 'Write N records per second in all, or with -1 as many as possible [default: -1].',
  helpValue: 'N',
  parse: (text) => {
    const rate = Number(text)
    if (!Number.isFinite(rate) || rate === 0) {
      throw new InvalidArgumentError(
        `"${text}" is not a rate: give a number of records per second above 0, or -1 for no limit`,
      )
    }
    return Promise.resolve(rate)
  },
})
