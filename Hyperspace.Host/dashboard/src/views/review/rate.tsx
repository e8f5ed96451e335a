import type { JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Run } from '../../../../../sdk/typescript/src/api'
import { Confirm, When } from '../../components'
import { Transcript, Value } from '../transcript'
import { readAnswer } from './answer'
import { Editor } from './editor'
import { Shortcut, startsText, useKeys } from './keys'
import type { Shown } from './queue'
import { discardDraft, type Draft, findDraft, type Rating, removeDraft, saveDraft } from './storage'

interface RateProps {
  run: Run
  runId: string
  shown: Shown
  error: string
  onRate(rating: Rating): Promise<void>
  onSkip(): void
}

/** Returns a rating as a past participle, as in "You accepted this answer". */
export function describeRating({ reward, correction, remark }: Rating): string {
  if (correction !== null) return 'corrected'
  if (remark !== null) return 'commented on'
  return reward > 0.5 ? 'accepted' : 'rejected'
}

/** One run, with the editor of its answer and the verdicts. */
export function Rate({ run, runId, shown: { queue, rating }, error, onRate, onSkip }: RateProps): JSX.Element {
  const [unconfirmed, setUnconfirmed] = useState<Rating>()
  const context = useRef<HTMLElement>(null)
  const editor = useRef<HTMLDivElement>(null)
  const remarkArea = useRef<HTMLTextAreaElement>(null)
  const output = queue.outputText ?? ''
  const savedText = [rating?.correction, rating?.remark].filter(Boolean).join('\n\n')
  const draft = findDraft(runId)

  // A draft without changes only holds the editor's state, such as a typed space, so it is not stored.
  const [idleDraft, setIdleDraft] = useState<Draft>()
  const answer = readAnswer(output, rating, draft ?? idleDraft)
  function change(changed: Draft): void {
    const isChanged = readAnswer(output, rating, changed).isChanged
    setIdleDraft(isChanged ? undefined : changed)
    if (isChanged) saveDraft({ runId, taskType: run.taskType, draft: changed })
    else removeDraft(runId)
  }

  useLayoutEffect(() => {
    scrollTo(0, 0)
    const lastTurn = context.current?.querySelector<HTMLElement>('.turn:last-child')
    context.current?.scrollTo(0, lastTurn?.offsetTop ?? 0)
  }, [])

  // Words that are typed outside the editor continue the remark, so they never replace the answer.
  useKeys(event => {
    if (startsText(event)) {
      remarkArea.current?.focus()
      remarkArea.current?.setSelectionRange(answer.remark.length, answer.remark.length)
    }
    if (event.key === 'Escape' && event.target instanceof HTMLElement) event.target.blur()
  })
  function edit(): void {
    const control = editor.current?.querySelector<HTMLElement>('textarea, select')
    control?.focus()
    if (control instanceof HTMLTextAreaElement && answer.isOriginal) control.select()
  }

  function judge(reward: number): void {
    const verdict = { reward, correction: null, remark: null }
    if (savedText) setUnconfirmed(verdict)
    else void onRate(verdict)
  }

  // In a table's results, the remark "ok" accepts an answer, so it must not fail one here.
  function save(): void {
    if (answer.isOriginal && /^ok[.!]*$/i.test(answer.remark.trim())) judge(1)
    else if (answer.rating) void onRate(answer.rating)
  }

  return (
    <>
      {rating && (
        <p class="saved" role="status">
          You {describeRating(rating)} this answer. You can change your rating.
        </p>
      )}
      <section ref={context} class="context" aria-label="Task" tabIndex={0}>
        <Transcript of={run} input={queue.inputText ?? '–'} earlier={queue.earlier} isOpen />
      </section>
      <div ref={editor}>
        <Editor of={answer} draft={draft ?? idleDraft} remarkArea={remarkArea} onChange={change} />
      </div>
      {answer.fields.length === 0 && !answer.isOriginal && (
        <section class="original" aria-label="The agent’s answer">
          <b>The agent’s answer</b>
          <Value of={output || '–'} />
        </section>
      )}
      <footer class="verdicts">
        {error && (
          <p class="error" role="alert">
            {error}
          </p>
        )}
        {answer.isChanged && !answer.rating && <p class="muted">Enter a valid change to save, or discard your draft to accept the answer.</p>}
        {answer.isChanged ? (
          <>
            <Shortcut keys="Control+Enter" class="primary" disabled={!answer.rating} onClick={save}>
              {answer.isOriginal ? 'Save remark' : 'Save correction'}
            </Shortcut>
            <button type="button" onClick={() => discardDraft(runId)}>
              Discard
            </button>
          </>
        ) : (
          <>
            <Shortcut keys="Control+Enter" class={savedText ? '' : 'primary'} onClick={() => judge(1)}>
              Accept
            </Shortcut>
            <Shortcut keys="Enter" onClick={edit}>
              Edit
            </Shortcut>
            <Shortcut keys="Control+Shift+Enter" onClick={() => judge(0)}>
              Wrong
            </Shortcut>
          </>
        )}
        <Shortcut keys="ArrowRight" onClick={onSkip}>
          {rating ? 'Next' : 'Skip'}
        </Shortcut>
        <When at={run.recordedAt} />
      </footer>
      {unconfirmed && (
        <Confirm
          title="Delete your correction?"
          action={unconfirmed.reward > 0 ? 'Delete and accept' : 'Delete and mark as wrong'}
          danger
          subject={<blockquote tabIndex={0}>{savedText}</blockquote>}
          submit={() => onRate(unconfirmed)}
          onDone={() => setUnconfirmed(undefined)}
          onClose={() => setUnconfirmed(undefined)}
        >
          The agent’s own answer gets the new rating. A lesson that rests on your correction loses that support, also for your circle. Other reviewers’ ratings
          stay. Undo restores the correction until you rate another run or leave this page.
        </Confirm>
      )}
    </>
  )
}
