import { Flags } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseConfig, parseOffset, parseSize, parseTime } from './parse.ts'

/** How bytes are written as text. */
export const ENCODINGS = ['utf8', 'base64', 'hex'] as const

export type Encoding = (typeof ENCODINGS)[number]

/** A flag that takes `64KiB` and returns bytes. */
export const sizeFlag = Flags.custom<number>({
  helpValue: 'SIZE',
  parse: (text) => Promise.resolve(parseSize(text)),
})

/** A flag that takes a time, see {@link parseTime}, as milliseconds. A bigint default is not for the manifest, which is JSON. */
export const timeFlag = Flags.custom<bigint>({
  helpValue: 'TIME',
  noCacheDefault: true,
  parse: (text) => Promise.resolve(parseTime(text)),
})

/** A flag that takes an offset. */
export const offsetFlag = Flags.custom<bigint>({
  helpValue: 'N',
  noCacheDefault: true,
  parse: (text) => Promise.resolve(parseOffset(text)),
})

/** `--config name=value`, repeatable: `config: configFlag()`, then `parseConfig(flags.config ?? [])`. */
export const configFlag = Flags.custom<string[]>({
  summary: 'Set a topic config by its Kafka name; repeatable.',
  helpValue: 'NAME=VALUE',
  helpGroup: 'SETTINGS',
  multiple: true,
  // A greedy flag would take the directory that follows it for another setting.
  multipleNonGreedy: true,
  parse: (text) => {
    parseConfig([text])
    // oclif types the parser of a repeatable flag by the whole list, but calls it for each value.
    return Promise.resolve(text as unknown as string[])
  },
})

/** `--now TIME`: the clock for a command that writes. */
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

/** The time a command works with, in milliseconds. */
export function nowOf(flag: bigint | undefined): bigint {
  return flag ?? BigInt(Date.now())
}

/** `--encoding`, `--key-encoding`, `--value-encoding`; spread them into `flags`. */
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

/** The encodings in force. */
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
 * A rate in records per second. As in Kafka's ThroughputThrottler, a negative one means no limit.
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
