/**
 * The file that a worker thread runs. From the sources it is the TypeScript file of that name: a thread has no loader for
 * it, whatever the process was started with.
 *
 * @param built `new URL('./NAME.js', import.meta.url)`, as the build has it
 */
export function workerEntry(built: URL): URL {
  if (!import.meta.url.endsWith('.ts')) {
    // A thread inherits --input-type from a program such as `node --input-type=module -e`, and then refuses to start from a file.
    const hasInputType = process.execArgv.some((flag) => flag.startsWith('--input-type'))
    return hasInputType ? moduleOf(`await import(${JSON.stringify(built.href)})`) : built
  }
  const loader = import.meta.resolve('tsx/esm/api')
  const source = built.href.replace(/\.js$/, '.ts')
  return moduleOf(`import { register } from '${loader}'; register(); await import('${source}')`)
}

function moduleOf(code: string): URL {
  return new URL(`data:text/javascript,${encodeURIComponent(code)}`)
}
