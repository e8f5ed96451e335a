using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Creates diagnostic findings. Each finding describes a problem and its remedy.</summary>
internal static class Findings
{
    private const string BrokenName = "broken";

    /// <summary>Creates a finding for a component that does not work.</summary>
    public static Finding Broken(string part, string problem, string remedy) => new(part, BrokenName, problem, remedy);

    /// <summary>Creates a finding for a component that is degraded or will soon fail.</summary>
    public static Finding Warning(string part, string problem, string remedy) => new(part, "warning", problem, remedy);

    /// <summary>Returns whether a finding reports a failure rather than a warning.</summary>
    public static bool IsBroken(Finding finding) => finding.Severity == BrokenName;

    /// <summary>Creates a diagnosis from the names of the checks that ran and their findings, most severe first.</summary>
    public static Client.Api.Diagnosis Of(IReadOnlyList<string> @checked, IEnumerable<Finding?> findings) =>
        new(@checked, [.. findings.OfType<Finding>().OrderBy(finding => IsBroken(finding) ? 0 : 1)]);

    /// <summary>Creates a failure finding from an error message. The first sentence becomes the problem and the rest becomes the remedy.</summary>
    /// <param name="part">The name of the check that failed.</param>
    /// <param name="message">The error message.</param>
    /// <param name="otherwise">The remedy to use if the message has only one sentence.</param>
    public static Finding FromMessage(string part, string message, string otherwise) =>
        message.IndexOf(". ", StringComparison.Ordinal) is >= 0 and var end
            ? Broken(part, message[..(end + 1)], message[(end + 2)..])
            : Broken(part, message, otherwise);
}
