using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Finds the rating that a reviewer saved earlier.</summary>
public static class SavedRating
{
    /// <summary>Returns the reviewer's own feedback on a run. Returns null if there is none, if it was withdrawn, or if another peer stores the run's feedback.</summary>
    public static Feedback? Find(ListedRun run, Reviewer reviewer) =>
        run.Feedback?.FirstOrDefault(feedback => reviewer.Wrote(feedback) && !Verdict.IsWithdrawal(feedback));
}
