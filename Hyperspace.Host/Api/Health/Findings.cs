using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Makes findings: each says in a sentence what is wrong, and in another what to do.</summary>
internal static class Findings
{
    private const string BrokenName = "broken";

    /// <summary>Something does not work.</summary>
    public static Finding Broken(string part, string problem, string remedy) => new(part, BrokenName, problem, remedy);

    /// <summary>Something will not work for long, or works less well.</summary>
    public static Finding Warning(string part, string problem, string remedy) => new(part, "warning", problem, remedy);

    /// <summary>Whether something does not work.</summary>
    public static bool IsBroken(Finding finding) => finding.Severity == BrokenName;

    /// <summary>What was looked at, with what was found, the worst first.</summary>
    public static Client.Api.Diagnosis Of(IReadOnlyList<string> @checked, IEnumerable<Finding?> findings) =>
        new(@checked, [.. findings.OfType<Finding>().OrderBy(finding => IsBroken(finding) ? 0 : 1)]);

    /// <summary>A failure whose message says in its first sentence what is wrong, and in the others what to do.</summary>
    /// <param name="part">Which check found it.</param>
    /// <param name="message">The message.</param>
    /// <param name="otherwise">What to do when the message does not say it.</param>
    public static Finding FromMessage(string part, string message, string otherwise) =>
        message.IndexOf(". ", StringComparison.Ordinal) is >= 0 and var end
            ? Broken(part, message[..(end + 1)], message[(end + 2)..])
            : Broken(part, message, otherwise);
}
