import type { KeyValue, RowGroup, SchemaElement } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer'
import { writeMetadata } from 'hyparquet-writer/src/metadata.js'
import type { LeafColumn } from './parquet-column.ts'

export { LeafColumn } from './parquet-column.ts'

const MAGIC = Buffer.from('PAR1')
/**
 * The length from which a Thrift list stores its length as a varint. A list begins with a byte that
 * has the type of its items, and the length if it is shorter.
 */
const LONG_LIST = 15
const STRUCT_TYPE = 12

/**
 * Writes a Parquet file, one row group at a time. hyparquet-writer encodes the footer, but its
 * objects take many times the memory of their bytes, which is too much for a wide table. The
 * metadata of each row group is therefore encoded at once, and is spliced into the footer's list at
 * the end.
 *
 * A worker thread has its own instance, in which it writes the row groups of a piece, a range of a
 * partition (read/pieces/pieces.ts). The main thread adds them with {@link join}.
 *
 * Format: https://parquet.apache.org/docs/file-format/
 */
export class ParquetFile {
  readonly #bytes = new ByteWriter()
  readonly #schema: SchemaElement[]
  readonly #groups: Uint8Array[] = []
  /**
   * The number of bytes that a footer without rows has before and after the items of its list of
   * row groups.
   */
  readonly #around: { readonly before: number; readonly after: number }
  readonly #pendingGroups: RowGroup[] = []
  #isInWorker = false
  #rows = 0n

  constructor(schema: readonly SchemaElement[]) {
    this.#schema = [...schema]
    this.#bytes.appendBytes(MAGIC)
    const none = this.#footer(0n, [])
    const one = this.#footer(0n, [{ columns: [], num_rows: 0n, total_byte_size: 0n }])
    // The two footers first differ in the byte that has the length of the list of row groups.
    const before = none.findIndex((byte, at) => byte !== one[at]) + 1
    this.#around = { before, after: none.length - before }
  }

  /**
   * Writes a row group.
   *
   * @param leaves the leaf columns, in the order of the schema
   */
  writeGroup(leaves: readonly LeafColumn[], rows: number): void {
    // All last pages are ended first, so that they are compressed in parallel.
    for (const leaf of leaves) leaf.endPage()
    const columns = leaves.map((leaf) => leaf.write(this.#bytes))
    const sizes = columns.map(({ meta_data: chunk }) => chunk?.total_uncompressed_size ?? 0n)
    const total_byte_size = sizes.reduce((sum, size) => sum + size, 0n)
    this.#pendingGroups.push({ columns, num_rows: BigInt(rows), total_byte_size })
    if (!this.#isInWorker) this.#encodePendingGroups()
  }

  /**
   * Returns the row groups that a worker has written for a piece. The positions in the next piece
   * count from its own start.
   */
  takeGroups(): RowGroup[] {
    this.#isInWorker = true
    this.#bytes.offset = 0
    return this.#pendingGroups.splice(0)
  }

  /**
   * Adds the row groups of a worker's piece, and shifts their positions. The caller must write the
   * piece's bytes next.
   */
  join(groups: readonly RowGroup[], sizeInBytes: number): void {
    const start = BigInt(this.#bytes.offset)
    for (const chunk of groups.flatMap(({ columns }) => columns)) {
      const { meta_data: pages } = chunk
      chunk.file_offset += start
      if (pages !== undefined) pages.data_page_offset += start
      if (pages?.dictionary_page_offset !== undefined) pages.dictionary_page_offset += start
    }
    this.#bytes.offset += sizeInBytes
    this.#pendingGroups.push(...groups)
    this.#encodePendingGroups()
  }

  #encodePendingGroups(): void {
    for (const group of this.#pendingGroups.splice(0)) {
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
    // The byte of the empty list is replaced by the header and the items of the real list.
    bytes.appendBytes(footer.subarray(0, groupsAt - 1))
    bytes.appendUint8((Math.min(count, LONG_LIST) << 4) | STRUCT_TYPE)
    if (count >= LONG_LIST) bytes.appendVarInt(count)
    for (const group of this.#groups) bytes.appendBytes(group)
    bytes.appendBytes(footer.subarray(groupsAt))
    bytes.appendUint32(bytes.offset - start)
    bytes.appendBytes(MAGIC)
  }

  /**
   * Returns the bytes that were written since the last call. They are valid until the next write.
   * File positions keep counting.
   */
  take(): Uint8Array {
    const taken = this.#bytes.getBytes()
    this.#bytes.index = 0
    return taken
  }

  /** Encodes a footer, without the four bytes of its length. */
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
