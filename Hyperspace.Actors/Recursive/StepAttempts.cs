using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.Tools.Queueing;

namespace Hyperspace.Actors.Recursive;

/// <summary>The lifetimes of a task's attempts. An attempt's wait, turn and heartbeats end with it. Only the task's actor uses an instance.</summary>
internal sealed class StepAttempts
{
    private readonly Dictionary<(string StepId, int Attempt), (CancellationTokenSource Stop, QueueTurn? Turn)> _open = [];

    /// <summary>Returns a token that is canceled when an attempt ends, or can no longer start.</summary>
    public CancellationToken GetToken(string stepId, int attempt)
    {
        if (!_open.ContainsKey((stepId, attempt)))
        {
            _open[(stepId, attempt)] = (new CancellationTokenSource(), null);
        }

        return _open[(stepId, attempt)].Stop.Token;
    }

    /// <summary>Stores the turn for a step's next attempt.</summary>
    public void SetNextTurn(StepState step, QueueTurn? turn)
    {
        if (turn is not null && _open.TryGetValue((step.Step.Id, step.Attempt + 1), out var next))
        {
            _open[(step.Step.Id, step.Attempt + 1)] = (next.Stop, turn);
        }
    }

    /// <summary>Stores the turn for a step's backup. The turn ends with the slow attempt at the latest.</summary>
    public void SetBackupTurn(StepState step, QueueTurn turn)
    {
        End((step.Step.Id, StepBackups.Attempt));
        _open[(step.Step.Id, StepBackups.Attempt)] = (new CancellationTokenSource(), turn);
    }

    /// <summary>Removes and returns the turn for the first call of a step's attempt. An answer, and an attempt from before a restart, have none.</summary>
    public QueueTurn? RemoveTurn(StepState step)
    {
        if (_open.TryGetValue((step.Step.Id, step.Attempt), out var open))
        {
            _open[(step.Step.Id, step.Attempt)] = (open.Stop, null);
        }

        return open.Turn;
    }

    /// <summary>Ends the attempts that a journal write has ended, and the waits for their replacements.</summary>
    public void Apply(TaskEffects.Persist write)
    {
        foreach (var ended in write.Events.OfType<TaskEvents.StepEnded>())
        {
            End((ended.StepId, ended.Attempt));
            if (ended.End != StepOutcome.Replaced)
            {
                End((ended.StepId, ended.Attempt + 1));
            }
        }
    }

    public void EndAll() => _open.Keys.ToList().ForEach(End);

    private void End((string StepId, int Attempt) attempt)
    {
        if (_open.Remove(attempt, out var open))
        {
            open.Stop.Cancel();
            open.Stop.Dispose();
        }
    }
}
