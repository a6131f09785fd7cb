/** The environment in which Node kills itself when it has sent so many requests of an API. */
export function killedAfter(apiKey: number, requests: number) {
  const code = `
    import { Socket } from 'node:net'
    const { write } = Socket.prototype
    let left = ${requests}
    // A request may be written in several chunks, which leave together before the next tick.
    const unwritten = new WeakMap()
    Socket.prototype.write = function (bytes, ...rest) {
      if (this.remotePort !== undefined) {
        const isFirst = !unwritten.get(this)
        unwritten.set(this, (isFirst ? bytes.readInt32BE(0) + 4 : unwritten.get(this)) - bytes.length)
        if (isFirst && bytes.readInt16BE(4) === ${apiKey} && --left === 0)
          process.nextTick(() => process.kill(process.pid, 'SIGKILL'))
      }
      return write.call(this, bytes, ...rest)
    }`
  return {
    NODE_OPTIONS: `--import data:text/javascript;base64,${Buffer.from(code).toString('base64')}`,
  }
}
