/** A record for `seed`. Strings are written in UTF-8, and a missing key or value is null. */
export interface SeedRecord {
  readonly key?: Uint8Array | string | null | undefined
  readonly value?: Uint8Array | string | null | undefined
  /** The header values by name. An array gives one header for each of its values. */
  readonly headers?:
    | Readonly<Record<string, SeedRecord['value'] | readonly SeedRecord['value'][]>>
    | undefined
  /**
   * The partition to append to. The default is the one that Kafka's Java client chooses for the
   * key, or 0 without a key.
   */
  readonly partition?: number | undefined
  /** A Date, or milliseconds since 1970, which may be a string of digits as in kafkajs; the present by default. */
  readonly timestamp?: bigint | number | string | Date | undefined
}

/** A record that `records` returns. */
export interface TopicRecord {
  readonly partition: number
  readonly offset: bigint
  readonly timestamp: bigint
  readonly key: Buffer | null
  readonly value: Buffer | null
  /** The header values by name. A header that is repeated has an array of its values. */
  readonly headers: Readonly<Record<string, Buffer | null | readonly (Buffer | null)[]>>
}
