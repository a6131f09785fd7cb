/** Defines metrics, and prints them in Prometheus' text format. */

/** A metric with its values, one for each set of labels. */
export interface Metric {
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge'
  /**
   * The values. They are iterated once, possibly over several turns of the event loop, so a long
   * list should be a generator. An undefined entry prints nothing, and only gives the reader a
   * chance to pause.
   */
  readonly samples: Iterable<Sample | undefined>
}

export interface Sample {
  readonly labels?: Readonly<Record<string, string | number>>
  readonly value: number | bigint
}

/** Yields the lines of Prometheus' text format, version 0.0.4. */
export function* metricLines(metrics: Iterable<Metric>): Generator<string, void, void> {
  for (const { name, help, type, samples } of metrics) {
    yield `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`
    for (const sample of samples) {
      if (sample === undefined) {
        yield ''
        continue
      }
      const { labels = {}, value } = sample
      let pairs = ''
      for (const label in labels) pairs += `,${label}="${escaped(labels[label] ?? '')}"`
      yield `${name}${pairs === '' ? '' : `{${pairs.slice(1)}}`} ${value}\n`
    }
  }
}

function escaped(text: string | number): string {
  if (typeof text === 'number' || !/[\\\n"]/.test(text)) return String(text)
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll('"', '\\"')
}
