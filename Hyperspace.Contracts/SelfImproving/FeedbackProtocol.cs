using Hyperspace.Contracts.Circles;

namespace Hyperspace.Contracts.SelfImproving;

/// <summary>A rater's judgement of a run.</summary>
/// <param name="RunId">The run's ID.</param>
/// <param name="Reward">The reward, from 0 (failed) to 1 (accepted).</param>
/// <param name="IsReviewer">Whether the application's staff or checks judged the run. Otherwise an end user did.</param>
public sealed record RunFeedback(string RunId, double Reward, bool IsReviewer)
{
    /// <summary>The maximum length of a correction, in characters.</summary>
    public const int MaxCorrectionLength = 8000;

    /// <summary>A description of the right outcome, or null.</summary>
    public string? Correction { get; init; }

    /// <summary>The rater's name in the application, or null.</summary>
    public string? Rater { get; init; }
}

/// <summary>Confirms that feedback is stored.</summary>
/// <param name="IsWaiting">Whether this peer does not have the run, so that the feedback waits for it.</param>
/// <param name="Audience">The circle or private scope in which the run is expected.</param>
/// <param name="Author">The member that has the run, if this peer has its copy.</param>
public sealed record FeedbackSaved(bool IsWaiting, Audience Audience, string? Author = null);

/// <summary>The sum of a circle's checks of a lesson from feedback.</summary>
/// <param name="Failed">The number of failed runs that the lesson would have changed.</param>
/// <param name="Accepted">The number of accepted runs that the lesson would have changed.</param>
/// <param name="Checked">The number of all rated runs on which the lesson was checked.</param>
/// <param name="Peers">The number of peers that checked the lesson.</param>
public sealed record CheckCounts(int Failed, int Accepted, long Checked, int Peers);
