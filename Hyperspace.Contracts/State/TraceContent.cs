namespace Hyperspace.Contracts.State;

/// <summary>The bounds and placeholders of a session's trace, which a run must know to find its own steps there.</summary>
public static class TraceContent
{
    /// <summary>The maximum number of steps in a trace.</summary>
    public const int MaxSteps = 10_000;

    /// <summary>The maximum size of a step's input or output, in bytes.</summary>
    public const int MaxStepTextBytes = 16 * 1024;

    /// <summary>The placeholder that replaces an old input or output once the trace is full.</summary>
    public const string Omitted = "[left out: the session's trace is full]";

    /// <summary>The placeholder that replaces an input or output after the retention period.</summary>
    public const string Expired = "[deleted after the retention period]";

    /// <summary>The placeholder that replaces the text of an erased run's step.</summary>
    public const string Erased = "[erased]";

    /// <summary>Returns whether an input or output is null or a placeholder.</summary>
    public static bool IsAbsent([System.Diagnostics.CodeAnalysis.NotNullWhen(false)] string? text) => text is null or Omitted or Expired or Erased;
}
