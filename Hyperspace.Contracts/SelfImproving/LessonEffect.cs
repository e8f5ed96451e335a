namespace Hyperspace.Contracts.SelfImproving;

/// <summary>The observations about a lesson on this peer and in the lesson's circles. The default value means that there are none.</summary>
public readonly record struct LessonEffect
{
    /// <summary>The number of recent sessions that met an error which the lesson quotes.</summary>
    public int Recurrences { get; init; }

    /// <summary>The number of recently stopped actions that the agent then changed.</summary>
    public int Changed { get; init; }

    /// <summary>The number of recently stopped actions that the agent repeated.</summary>
    public int Repeated { get; init; }

    /// <summary>Whether agents repeat most of the actions that the lesson stops, and have done so at least three times.</summary>
    public bool IsOverridden { get; init; }
}
