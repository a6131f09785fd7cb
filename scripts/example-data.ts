/** Makes the log directories that the examples of the manual and the help name, in the current directory: `npm run example-data`. */
import { existsSync } from 'node:fs'
import { EXAMPLE_DIRECTORIES, writeExampleDirectory } from '../test/support/dirs/example-data.ts'

for (const name of EXAMPLE_DIRECTORIES) {
  if (existsSync(name)) {
    console.log(`${name} exists and stays as it is; remove it to get a new one`)
  } else {
    writeExampleDirectory(process.cwd(), name)
    console.log(`made the log directory ${name}`)
  }
}
