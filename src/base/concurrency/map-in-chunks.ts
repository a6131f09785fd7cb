const CHUNK_ITEMS = 32

/**
 * Maps items with an asynchronous function, 32 at a time, so that their waits overlap. After a
 * failure, no further chunk is started.
 */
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
