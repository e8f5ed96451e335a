using Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Health;

/// <summary>Creates diagnostic findings. Each finding describes a problem and its remedy.</summary>
internal static class Findings
{
    private const string BrokenSeverity = "broken";

    /// <summary>Creates a finding for a component that does not work.</summary>
    public static Finding Broken(string component, string problem, string remedy) => new(component, BrokenSeverity, problem, remedy);

    /// <summary>Creates a finding for a component that is degraded or will soon fail.</summary>
    public static Finding Warning(string component, string problem, string remedy) => new(component, "warning", problem, remedy);

    /// <summary>Returns whether a finding reports a failure rather than a warning.</summary>
    public static bool IsBroken(Finding finding) => finding.Severity == BrokenSeverity;

    /// <summary>Creates a diagnosis that lists the checks that ran and the problems that they found. The most severe problems come first.</summary>
    public static Client.Api.Diagnosis ToDiagnosis(IReadOnlyList<string> @checked, IEnumerable<Finding?> findings) =>
        new(@checked, [.. findings.OfType<Finding>().OrderBy(finding => IsBroken(finding) ? 0 : 1)]);

    /// <summary>
    /// Creates a diagnostic finding that reports a failure, based on an error message. The message's first sentence is used as the problem, and the rest is
    /// used as the remedy.
    /// </summary>
    /// <param name="component">The name of the check that failed.</param>
    /// <param name="message">The error message.</param>
    /// <param name="defaultRemedy">The remedy to use if the message has only one sentence.</param>
    public static Finding FromMessage(string component, string message, string defaultRemedy) =>
        message.IndexOf(". ", StringComparison.Ordinal) is >= 0 and var end
            ? Broken(component, message[..(end + 1)], message[(end + 2)..])
            : Broken(component, message, defaultRemedy);
}
