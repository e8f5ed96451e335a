using Hyperspace.Contracts.Circles;

namespace Hyperspace.Contracts.SelfImproving;

/// <summary>A rater's judgement of a run.</summary>
/// <param name="RunId">The run's ID, or the ID of a task that this peer delegated.</param>
/// <param name="Reward">The reward, from 0 (failed) to 1 (accepted).</param>
/// <param name="IsReviewer">Whether the application's staff or checks judged the run. Otherwise an end user did.</param>
public sealed record RunFeedback(string RunId, double Reward, bool IsReviewer)
{
    /// <summary>The maximum length of a correction, in characters. A run's answer is never longer.</summary>
    public const int MaxCorrectionLength = 16 * 1024;

    /// <summary>The step of the task that <see cref="RunId"/> names, or null for the whole task.</summary>
    public string? StepId { get; init; }

    /// <summary>A description of the right outcome, or null.</summary>
    public string? Correction { get; init; }

    /// <summary>The time of the rating by the application's clock, or null.</summary>
    public DateTimeOffset? RatedAt { get; init; }

    /// <summary>The rater's name in the application, or null.</summary>
    public string? Rater { get; init; }

    /// <summary>The name of the review link that sent the feedback, or null.</summary>
    public string? Link { get; init; }

    /// <summary>Whether the rater only withdraws their earlier feedback.</summary>
    public bool IsWithdrawn { get; init; }
}

/// <summary>Confirms that feedback is stored.</summary>
/// <param name="IsWaiting">Whether this peer does not have the run, so that the feedback waits for it.</param>
/// <param name="Audience">The circle or private scope in which the run is expected.</param>
/// <param name="Author">The member that has the run, if this peer has its copy.</param>
public sealed record FeedbackSaved(bool IsWaiting, Audience Audience, string? Author = null)
{
    /// <inheritdoc cref="TrajectoryView.Exclusion"/>
    public string? Exclusion { get; init; }

    /// <summary>The reason that the feedback's correction is redacted or cannot teach yet, with its remedy, or null.</summary>
    public string? Notice { get; init; }
}

/// <summary>The circle's latest runs to which a lesson from feedback applies. They decide whether it is active.</summary>
/// <param name="For">The number of runs in which following the lesson gives the right result.</param>
/// <param name="Against">The number of the other runs.</param>
/// <param name="Peers">The number of members that counted runs.</param>
public sealed record CheckCounts(int For, int Against, int Peers);
