namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>A root actor's reply to a health probe.</summary>
/// <param name="Faults">The faults of the root's children and stores. Empty if the component is healthy.</param>
public sealed record RootHealth(IReadOnlyList<HealthFault> Faults);

/// <summary>A fault of one actor or store.</summary>
/// <param name="Source">The name of the actor or file.</param>
/// <param name="Message">A sentence that describes the fault. It contains no secrets, because <c>/healthz</c> needs no token.</param>
/// <param name="IsDown">Whether the fault makes the component unusable. Otherwise the component is degraded.</param>
public sealed record HealthFault(string Source, string Message, bool IsDown)
{
    /// <summary>Whether the source is a database.</summary>
    public bool IsStore { get; init; }

    /// <summary>Formats the fault as one line.</summary>
    public override string ToString() => $"{Source}: {Message}";
}
