namespace Hyperspace.Client.Agents;

/// <summary>The options of one run. Put them into a call's <c>ChatOptions.AdditionalProperties</c> under <see cref="Key"/>.</summary>
/// <param name="User">The end user's ID in the application. The peer stores only its hash, by which it can erase the user's runs.</param>
/// <param name="Conversation">An ID that all runs of one conversation share. Defaults to the call's conversation ID, or a hash of its start.</param>
/// <param name="Lessons">True for all lessons, or false for none, as in a test. Either keeps the run out of the measured effect.</param>
public sealed record RunOptions(string? User = null, string? Conversation = null, bool? Lessons = null)
{
    /// <summary>The name of the additional property.</summary>
    public const string Key = "hyperspace";
}

/// <summary>The description of a run in its response.</summary>
/// <param name="RunId">The ID for later feedback. Anyone who has it and can reach the circle can rate the run.</param>
/// <param name="Lessons">The IDs of the lessons that the run received.</param>
/// <param name="HeldOut">Whether the run received no lessons from feedback, in order to measure their effect.</param>
public sealed record RunInfo(string RunId, IReadOnlyList<string> Lessons, bool HeldOut);

/// <summary>Feedback on a run.</summary>
/// <param name="Reward">A number from 0 (failed) to 1 (succeeded).</param>
public sealed record RunRating(double Reward)
{
    /// <summary>Creates feedback that states whether the run was right.</summary>
    public RunRating(bool isRight)
        : this(isRight ? 1 : 0) { }

    /// <summary>A remark, or the right answer itself, such as an edited draft or any value that serializes to JSON.</summary>
    public object? Correction { get; init; }

    /// <summary>"user", the default, or "reviewer" for your own staff or checks. Lessons that rest on end users' feedback wait for a person.</summary>
    public string By { get; init; } = "user";

    /// <summary>The rater's ID. A rater's later feedback on a run replaces their earlier one.</summary>
    public string? Rater { get; init; }
}
