/** A function that computes its result once for each key. A call that throws is not remembered. */
export function memoized<K, V>(compute: (key: K) => V): (key: K) => V {
  return memoizedIn(new Map<K, V>(), compute)
}

/** As {@link memoized}, but a result is kept only as long as its key. */
export function weaklyMemoized<K extends object, V>(compute: (key: K) => V): (key: K) => V {
  return memoizedIn(new WeakMap<K, V>(), compute)
}

function memoizedIn<K, V>(
  known: Pick<Map<K, V>, 'has' | 'get'> & { set(key: K, value: V): unknown },
  compute: (key: K) => V,
): (key: K) => V {
  return (key) => {
    if (!known.has(key)) known.set(key, compute(key))
    return known.get(key) as V
  }
}
