import type { KeyValue, RowGroup, SchemaElement } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer'
import { writeMetadata } from 'hyparquet-writer/src/metadata.js'
import type { LeafColumn } from './parquet-column.ts'

export { LeafColumn } from './parquet-column.ts'

const MAGIC = Buffer.from('PAR1')
/** A list of Thrift begins with a byte that has its length and the type of its items. From this length on a varint follows. */
const LONG_LIST = 15
const STRUCT_TYPE = 12

/**
 * A Parquet file, written a row group at a time. hyparquet-writer encodes the footer. Its objects take many times the memory of
 * their bytes, which is too much for a wide table, so each row group is encoded at once and put into the footer's list at the end.
 *
 * Format: https://parquet.apache.org/docs/file-format/
 */
export class ParquetFile {
  readonly #bytes = new ByteWriter()
  readonly #schema: SchemaElement[]
  readonly #groups: Uint8Array[] = []
  /** How many bytes of a footer without rows come before the first row group, and after the last. */
  readonly #around: { readonly before: number; readonly after: number }
  readonly #unlisted: RowGroup[] = []
  #isOfPieces = false
  #rows = 0n

  constructor(schema: readonly SchemaElement[]) {
    this.#schema = [...schema]
    this.#bytes.appendBytes(MAGIC)
    const none = this.#footer(0n, [])
    const one = this.#footer(0n, [{ columns: [], num_rows: 0n, total_byte_size: 0n }])
    const before = none.findIndex((byte, at) => byte !== one[at]) + 1
    this.#around = { before, after: none.length - before }
  }

  /** @param leaves in the order of the schema */
  writeGroup(leaves: readonly LeafColumn[], rows: number): void {
    // The last pages of all columns are compressed at the same time.
    for (const leaf of leaves) leaf.endPage()
    const columns = leaves.map((leaf) => leaf.write(this.#bytes))
    const sizes = columns.map(({ meta_data: chunk }) => chunk?.total_uncompressed_size ?? 0n)
    const total_byte_size = sizes.reduce((sum, size) => sum + size, 0n)
    this.#unlisted.push({ columns, num_rows: BigInt(rows), total_byte_size })
    if (!this.#isOfPieces) this.#list()
  }

  /** For the file of a worker: returns the row groups of a piece. The positions of the next one count from its own start. */
  takeGroups(): RowGroup[] {
    this.#isOfPieces = true
    this.#bytes.offset = 0
    return this.#unlisted.splice(0)
  }

  /** Adds the row groups of a piece, whose bytes the caller writes next. */
  join(groups: readonly RowGroup[], sizeInBytes: number): void {
    const start = BigInt(this.#bytes.offset)
    for (const chunk of groups.flatMap(({ columns }) => columns)) {
      const { meta_data: pages } = chunk
      chunk.file_offset += start
      if (pages !== undefined) pages.data_page_offset += start
      if (pages?.dictionary_page_offset !== undefined) pages.dictionary_page_offset += start
    }
    this.#bytes.offset += sizeInBytes
    this.#unlisted.push(...groups)
    this.#list()
  }

  #list(): void {
    for (const group of this.#unlisted.splice(0)) {
      this.#groups.push(this.#footer(0n, [group]).slice(this.#around.before, -this.#around.after))
      this.#rows += group.num_rows
    }
  }

  finish(metadata: KeyValue[]): void {
    const bytes = this.#bytes
    const start = bytes.offset
    const footer = this.#footer(this.#rows, [], metadata)
    const groupsAt = this.#footer(this.#rows, []).length - this.#around.after
    const count = this.#groups.length
    bytes.appendBytes(footer.subarray(0, groupsAt - 1))
    bytes.appendUint8((Math.min(count, LONG_LIST) << 4) | STRUCT_TYPE)
    if (count >= LONG_LIST) bytes.appendVarInt(count)
    for (const group of this.#groups) bytes.appendBytes(group)
    bytes.appendBytes(footer.subarray(groupsAt))
    bytes.appendUint32(bytes.offset - start)
    bytes.appendBytes(MAGIC)
  }

  /** What was written since the last call, valid until more is. Positions in the file continue. */
  take(): Uint8Array {
    const taken = this.#bytes.getBytes()
    this.#bytes.index = 0
    return taken
  }

  /** A footer without the four bytes of its length. */
  #footer(rows: bigint, groups: RowGroup[], metadata?: KeyValue[]): Uint8Array {
    const footer = new ByteWriter()
    writeMetadata(footer, {
      version: 2,
      created_by: 'kafkats',
      schema: this.#schema,
      num_rows: rows,
      row_groups: groups,
      metadata_length: 0,
      ...(metadata && { key_value_metadata: metadata }),
    })
    return footer.getBytes().subarray(0, -4)
  }
}
