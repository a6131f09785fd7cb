import { Flags } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { TopicChoice } from '../../sources/locate/source.ts'

const helpGroup = 'REMOTE STORAGE'

/**
 * The flags for reading from object storage. A command that has them accepts `s3://` URLs, archives
 * and the buckets of tiered storage as its paths.
 */
export const remoteFlags = {
  remote: Flags.string({
    summary:
      'Read older segments from this tiered storage: a directory, an archive or s3://BUCKET/PREFIX.',
    helpValue: 'LOCATION',
    helpGroup,
  }),
  'remote-key': Flags.string({
    summary: 'Decrypt segments of the key ID with the private key in FILE; repeatable.',
    helpValue: 'ID=FILE',
    helpGroup,
    multiple: true,
    multipleNonGreedy: true,
  }),
  's3-endpoint': Flags.string({
    summary: 'Use this S3 server instead of AWS.',
    helpValue: 'URL',
    helpGroup,
  }),
  'no-sign-request': Flags.boolean({
    summary: 'Read a public bucket without credentials.',
    helpGroup,
  }),
}

/**
 * Parses the values of `--remote-key` into the path of each private key, by key id. Throws
 * InvalidArgumentError for a value that is not ID=FILE.
 */
export function keyFilesOf(values: readonly string[] = []): Map<string, string> {
  const entries = values.map((value) => {
    const [, id, file] = /^([^=]+)=(.+)$/s.exec(value) ?? []
    if (id !== undefined && file !== undefined) return [id, file] as const
    throw new InvalidArgumentError(`--remote-key ${value} is not of the form ID=FILE`, {
      hint: "ID is the plug-in's encryption.key.pair.id; without --remote-key the error names it",
    })
  })
  return new Map(entries)
}

/**
 * The parsed flags that `BaseCommand.open` uses to open a command's paths: the topic, the replicas
 * and the object storage.
 */
export interface SourceFlags extends TopicChoice {
  readonly 'all-replicas'?: boolean | undefined
  readonly remote?: string | undefined
  readonly 'remote-key'?: readonly string[] | undefined
  readonly 's3-endpoint'?: string | undefined
  readonly 'no-sign-request'?: boolean | undefined
}
