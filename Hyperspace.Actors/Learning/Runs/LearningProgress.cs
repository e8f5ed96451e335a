namespace Hyperspace.Actors.Learning.Runs;

/// <summary>This peer's progress with the feedback on one playbook.</summary>
/// <param name="Rated">The number of stored runs with a rating.</param>
/// <param name="Unread">The number of corrected or failed runs that await a reflection.</param>
/// <param name="Skipped">The number of corrections that expired unread.</param>
/// <param name="Tokens">The tokens that reflection has spent on this UTC day.</param>
/// <param name="Result">The last reflection's result with its reasons, or an empty string.</param>
/// <param name="Remedy">The action that a person should take, or an empty string.</param>
public sealed record LearningProgress(long Rated, long Unread, long Skipped, long Tokens, string Result, string Remedy)
{
    private const string Delays = "Reviewers' corrections usually take a minute, and at most an hour. Other failures are read within a day.";

    /// <summary>Whether the setting <c>reflection-model</c> names a model.</summary>
    public bool HasModel { get; init; }

    /// <summary>The next step, as sentences.</summary>
    public string NextStep =>
        this switch
        {
            { Remedy.Length: > 0 } => Remedy,
            { Unread: > 0, HasModel: true } => $"Wait for the reflection model. {Delays}",
            { Unread: > 0 } => "Set 'reflection-model', or keep the agent that recorded the unread runs running with their model. "
                + $"For a table, repeat 'hyperspace batch' with --model. {Delays}",
            _ => "Correct a run as a reviewer.",
        };

    /// <summary>Returns the counts, the last result and the next step, one on each line.</summary>
    public string Describe() =>
        string.Create(
            System.Globalization.CultureInfo.InvariantCulture,
            $"Runs on this peer: {Rated:N0} rated, {Unread:N0} unread, {Skipped:N0} skipped. Reflection tokens today: {Tokens:N0}.\n"
                + $"Last reflection: {(Result.Length > 0 ? Result : "None yet.")}\nNext: {NextStep}"
        );
}
