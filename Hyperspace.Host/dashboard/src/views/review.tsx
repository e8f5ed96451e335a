import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { ReviewQueue, ReviewedCorrection, Run, TurnCalls } from '../../../../sdk/typescript/src/api'
import { getRater, isReviewPage } from '../auth'
import { Card, Empty, Field, When } from '../components'
import { count, number, pretty } from '../format'
import { generation, peer } from '../peer'
import { Transcript } from './runs'
import { TaughtLesson } from './taught'

const pollInterval = 5000
const maxSkipped = 1000
const maxCounted = 1000
const pauseLength = 700

/** Whether the shortcuts pause: after a run appears, and while somebody types a word outside the editor. */
function usePause(runId = '') {
  const [strayKeys, setStrayKeys] = useState(0)
  const [ended, setEnded] = useState('')
  const cause = `${runId}/${strayKeys}`
  useLayoutEffect(() => {
    const timer = setTimeout(() => setEnded(cause), pauseLength)
    return () => clearTimeout(timer)
  }, [cause])
  useLayoutEffect(() => {
    function notice(event: KeyboardEvent) {
      if (/^\S$/.test(event.key) && !event.defaultPrevented && !isTyping(event)) setStrayKeys(keys => keys + 1)
    }
    // The window receives a key after the document, where the shortcuts claim theirs.
    addEventListener('keydown', notice)
    return () => removeEventListener('keydown', notice)
  }, [])
  return ended !== cause
}

const isTyping = (event: KeyboardEvent) => event.target instanceof HTMLTextAreaElement || document.querySelector('dialog[open]')

/** The queue of unrated runs: of all task types, of one (review/TYPE), or starting with one run (review/TYPE/ID). */
export function Review({ rest: [taskType, firstId] }: { rest: string[] }) {
  const [queue, setQueue] = useState<ReviewQueue>()
  const [error, setError] = useState('')
  const work = useRef({ seen: [] as string[], rated: new Set<string>(), isBusy: false, moves: 0 }).current
  const load = (runId: string | null = null) => peer.review.next({ taskType: taskType || null, runId, skipped: work.seen.slice(-maxSkipped), rater: getRater() })

  // One move at a time, so that a second key press cannot rate a run that nobody has seen.
  async function move(step: () => Promise<ReviewQueue>) {
    if (work.isBusy) return
    work.isBusy = true
    work.moves++
    try {
      setQueue(await step())
      setError('')
    } catch (failure) {
      setError((failure as Error).message)
    }
    work.isBusy = false
  }

  // A refresh never replaces the run on the screen.
  async function refresh() {
    if (work.isBusy || document.hidden) return
    const { moves } = work
    const latest = await load().catch((failure: Error) => setError(failure.message))
    if (latest && moves === work.moves) setQueue(shown => (shown?.run ? { ...shown, corrections: latest.corrections, waiting: latest.waiting } : latest))
  }

  const hasConnected = isReviewPage || generation.value > 0
  useEffect(() => {
    if (!hasConnected) return
    void move(() => load(firstId))
    const timer = setInterval(refresh, pollInterval)
    return () => clearInterval(timer)
  }, [taskType, firstId, hasConnected])

  const finish = (runId: string, rating?: Rating) =>
    move(async () => {
      if (rating) {
        await peer.learning.feedback({ runId, by: 'reviewer', rater: getRater(), ...rating })
        work.rated.add(runId)
      }
      work.seen.push(runId)
      return load()
    })
  const run = queue?.run
  const isPaused = usePause(run?.runId ?? undefined)
  const skipped = new Set(work.seen.filter(id => !work.rated.has(id))).size
  const progress = work.rated.size > 0 ? `${queue?.reviewer ?? 'You'} rated ${count(work.rated.size, 'run')} since this page loaded` : queue?.reviewer
  const empty = skipped > 0
    ? <Empty title={`You skipped ${count(skipped, 'run')}`}>Nothing else is waiting. Reload the page to see skipped runs again.</Empty>
    : <Empty title={queue?.notice ? 'This link needs an update' : 'No run is waiting'}>{queue?.notice ?? 'New runs appear here by themselves.'}</Empty>
  const length = !!queue?.waiting && <span class="status busy">{number(queue.waiting)}{queue.waiting >= maxCounted && '+'} waiting</span>
  const back = <Shortcut letter="b" disabled={isPaused || work.seen.length === 0} onClick={() => move(() => load(work.seen.pop()))}>Back</Shortcut>
  return (
    <div class="review">
      {error && <p class="banner" role="alert">{error}</p>}
      {queue && (
        <div class="columns wide-left">
          <Card title={run?.taskType ?? 'Queue'} note={<span class="muted"><span role="status">{progress}</span> {length} {back}</span>}>
            {run ? <Rate key={run.runId} run={run} earlier={queue.earlier} isPaused={isPaused} onDone={rating => finish(run.runId!, rating)} /> : empty}
          </Card>
          <Card title="Your corrections">
            {queue.corrections.length === 0 && <Empty title="None yet">Correct an answer to see the lesson that the agent draws from it.</Empty>}
            <ul class="lessons">
              {queue.corrections.map(item => <Correction key={item.runId} of={item} onOpen={() => move(() => load(item.runId))} onChanged={refresh} />)}
            </ul>
          </Card>
        </div>
      )}
    </div>
  )
}

interface Rating {
  reward: boolean
  correction?: string
}

/** A button that its letter also presses, except while the reviewer types or holds the key down. */
function Shortcut({ letter, children, ...props }: { letter: string; class?: string; disabled?: boolean; onClick(): void; children: string }) {
  const button = useRef<HTMLButtonElement>(null)
  useLayoutEffect(() => {
    function press(event: KeyboardEvent) {
      if (event.key.toLowerCase() !== letter || button.current!.disabled || isTyping(event) || event.repeat || event.ctrlKey || event.metaKey || event.altKey) return
      event.preventDefault()
      button.current!.click()
    }
    document.addEventListener('keydown', press)
    return () => document.removeEventListener('keydown', press)
  }, [letter])
  return <button ref={button} aria-keyshortcuts={letter} {...props}>{children} <kbd aria-hidden="true">{letter.toUpperCase()}</kbd></button>
}

function Rate({ run, earlier, isPaused, onDone }: { run: Run; earlier: TurnCalls[]; isPaused: boolean; onDone(rating?: Rating): void }) {
  // A text area normalizes line ends, which must not count as an edit.
  const answer = pretty(run.output ?? '').replace(/\r\n?/g, '\n').trim()
  const [text, setText] = useState(answer)
  const editor = useRef<HTMLTextAreaElement>(null)
  const isEdited = text.trim() !== answer
  useLayoutEffect(() => void scrollTo(0, 0), [])
  const save = () => onDone({ reward: false, correction: text.trim() })
  function edit() {
    editor.current!.focus()
    editor.current!.select()
  }
  function onKeyDown(event: KeyboardEvent) {
    if (event.key === 'Escape') editor.current!.blur()
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && isEdited) save()
  }
  return (
    <>
      <Transcript of={run} earlier={earlier} isOpen />
      <Field label="Answer" hint="If it is wrong, press E or click it. Then edit it, or replace it with a remark.">
        {id => <textarea id={id} ref={editor} class={isEdited ? '' : 'unedited'} rows={4} value={text} onInput={e => setText(e.currentTarget.value)} onKeyDown={onKeyDown} />}
      </Field>
      <footer class="verdicts">
        {isEdited ? (
          <>
            <button class="primary" onClick={save}>Save correction <kbd aria-hidden="true">Ctrl+Enter</kbd></button>
            <button onClick={() => setText(answer)}>Discard</button>
          </>
        ) : (
          <>
            <Shortcut letter="a" disabled={isPaused} class="primary" onClick={() => onDone({ reward: true })}>Accept</Shortcut>
            <Shortcut letter="e" disabled={isPaused} onClick={edit}>Edit</Shortcut>
            <Shortcut letter="w" disabled={isPaused} onClick={() => onDone({ reward: false })}>Wrong</Shortcut>
            <Shortcut letter="s" disabled={isPaused} onClick={() => onDone()}>Skip</Shortcut>
          </>
        )}
        <When at={run.recordedAt} />
      </footer>
    </>
  )
}

const Correction = ({ of: item, onOpen, onChanged }: { of: ReviewedCorrection; onOpen(): void; onChanged(): void }) => (
  <li>
    <div>
      <div class="runs">
        <p><button class="plain" title="Rate this run again" onClick={onOpen}>{item.task.split('\n')[0] || 'Run without a task description'}</button></p>
        <p><b>You:</b> {item.text || 'marked it as wrong'}</p>
      </div>
      {item.explanation && <small>{item.explanation}</small>}
      {item.lessons.map(lesson => <TaughtLesson key={lesson.id} of={lesson} onChanged={onChanged} />)}
    </div>
  </li>
)
