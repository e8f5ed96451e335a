namespace Hyperspace.Contracts.Wire;

/// <summary>One rater's judgement of a run.</summary>
public sealed partial class Feedback
{
    /// <summary>The correction as its author typed it. Only people at the run's peer may receive it; models and members get <see cref="Correction"/>.</summary>
    public string AsTyped => Typed.Length > 0 ? Typed : Correction;
}
