/** The environment in which Node kills itself when it has sent so many requests of an API. */
export function killedAfter(apiKey: number, requests: number) {
  const code = `
    import { Socket } from 'node:net'
    const { write } = Socket.prototype
    let left = ${requests}
    Socket.prototype.write = function (bytes, ...rest) {
      const result = write.call(this, bytes, ...rest)
      const isRequest = Buffer.isBuffer(bytes) && bytes.length > 8 && bytes.readInt32BE(0) === bytes.length - 4
      if (isRequest && bytes.readInt16BE(4) === ${apiKey} && --left === 0) process.kill(process.pid, 'SIGKILL')
      return result
    }`
  return {
    NODE_OPTIONS: `--import data:text/javascript;base64,${Buffer.from(code).toString('base64')}`,
  }
}
