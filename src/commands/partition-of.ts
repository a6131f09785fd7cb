import { Args, Flags } from '@oclif/core'
import { BaseCommand } from '../cli/base/base-command.ts'
import { ENCODINGS } from '../cli/flags/common.ts'
import { decodeEncodedText } from '../formats/encoding.ts'
import { HASH_NAMES, partitionByHash } from '../operations/append/key-hashes.ts'

export interface PartitionOfKey {
  readonly partition: number
}

export default class PartitionOf extends BaseCommand<PartitionOfKey> {
  static override enableJsonFlag = true
  static override summary = 'Print the partition that producers choose for a key.'
  static override description =
    "Kafka's Java producer and most others hash keys with murmur2. librdkafka, and the clients that are built on it, use crc32 by default, and sarama uses fnv1a. If a topic gets more partitions, keys move to other partitions."
  static override examples = [
    {
      description: 'Find the partition of a key in a topic with twelve partitions.',
      command: '<%= config.bin %> partition-of order-1001 --partitions 12',
    },
    {
      description: 'Do the same for a four-byte key and a client that is built on librdkafka.',
      command:
        '<%= config.bin %> partition-of 000003e9 --encoding hex --partitions 12 --partitioner crc32',
    },
  ]
  static override args = {
    key: Args.string({ description: 'The key.', required: true, ignoreStdin: true }),
  }
  static override flags = {
    partitions: Flags.integer({
      summary: 'The number of partitions that the topic has.',
      helpValue: 'N',
      required: true,
      min: 1,
    }),
    partitioner: Flags.option({
      summary: 'Hash the key with this partitioner.',
      options: HASH_NAMES,
      default: 'murmur2' as const,
    })(),
    encoding: Flags.option({
      summary: 'Read the key in this encoding.',
      options: ENCODINGS,
      default: 'utf8' as const,
    })(),
  }

  override async run(): Promise<PartitionOfKey> {
    const { args, flags } = await this.parse(PartitionOf)
    const key = decodeEncodedText(args.key, flags.encoding, 'the key')
    const partition = partitionByHash(flags.partitioner, key, flags.partitions)
    this.print(`${partition}\n`)
    return { partition }
  }
}
