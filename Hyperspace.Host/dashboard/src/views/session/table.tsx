import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Session } from '../../../../../sdk/typescript/src/api'
import { Dialog } from '../../components'
import { amount } from '../../format'
import { AmountField, DailyLimit, parseAmount, toTyped } from '../budget'

/** The command line that `hyperspace batch` stores as its session's result. */
interface CommandLine {
  folder: string
  arguments: string[]
  earlierSpent: number
}

/** Returns whether a session belongs to `hyperspace batch`. Only that command has the table's rows and model, so the peer cannot resume it. */
export const isTable = (session: Session): boolean => session.context === 'hyperspace batch'

// Any program can store a result, so it is validated, and each word is quoted.
function readCommandLine(result: unknown): CommandLine | undefined {
  const { folder, arguments: words, earlierSpent }: Partial<Record<keyof CommandLine, unknown>> = typeof result === 'object' ? (result ?? {}) : {}
  if (typeof folder !== 'string' || typeof earlierSpent !== 'number' || !Array.isArray(words)) return undefined
  return { folder, arguments: words.map(String), earlierSpent }
}

const quote = (word: string): string => (/^[\w./:=-]+$/.test(word) ? word : `'${word.replaceAll("'", String.raw`'\''`)}'`)

/** The Resume button of a table, which shows the command that continues it. */
export function TableCommand({ session }: { session: Session }): VNode {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <button class="primary" onClick={() => setOpen(true)}>
        Resume in a terminal
      </button>
      {isOpen && <CommandDialog session={session} onClose={() => setOpen(false)} />}
    </>
  )
}

function CommandDialog({ session, onClose }: { session: Session; onClose: () => void }): VNode {
  const command = readCommandLine(session.result)
  const earlier = command?.earlierSpent ?? 0
  const spent = earlier + session.budget.spent
  const [budget, setBudget] = useState(toTyped(earlier + session.budget.max))
  const total = parseAmount(budget)
  const cost = Math.max(0, (total ?? 0) - spent)
  const option = `--budget ${total === undefined ? 'AMOUNT' : toTyped(total)}`
  return (
    <Dialog title="Resume this table" onClose={onClose}>
      <form method="dialog" noValidate>
        <p>
          Only <code>hyperspace batch</code> has the table’s rows and model. A repeat answers the unfinished rows, and pays for no answered row again.
        </p>
        <AmountField label="New total budget, in USDC" hint={`Spent so far: ${amount(spent)} USDC.`} value={budget} onChange={setBudget} />
        {total !== undefined && (
          <p>
            <b>This may cost up to {amount(cost)} USDC more.</b>
          </p>
        )}
        <p>{command ? 'Run this on the peer’s machine:' : 'Repeat the command that began the table, with this option:'}</p>
        <pre class="command">
          <code>{command ? `cd ${quote(command.folder)} && hyperspace batch ${command.arguments.map(quote).join(' ')} ${option}` : option}</code>
        </pre>
        <DailyLimit cost={cost} />
        <footer>
          <button class="primary">Done</button>
        </footer>
      </form>
    </Dialog>
  )
}
