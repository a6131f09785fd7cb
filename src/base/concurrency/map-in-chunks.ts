const CHUNK_ITEMS = 32

/** Works on some items at the same time, so that their waits overlap. After a failure it begins no further chunk. */
export async function mapInChunks<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  for (let at = 0; at < items.length; at += CHUNK_ITEMS) {
    results.push(...(await Promise.all(items.slice(at, at + CHUNK_ITEMS).map(work))))
  }
  return results
}
