using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Keys;

/// <summary>A command for <see cref="KeysActor"/>. The reply is the changed <see cref="InferenceKey"/> or a refusal.</summary>
internal abstract record KeyCommand
{
    /// <summary>Adds a key.</summary>
    public sealed record Create(InferenceKey Key) : KeyCommand;

    /// <summary>Deletes a key.</summary>
    public sealed record Revoke(string Name) : KeyCommand;

    /// <inheritdoc cref="IKeyBudgets.ReserveAsync"/>
    public sealed record Reserve(string KeyId, string RequestId, Amount Total) : KeyCommand;

    /// <summary>Replaces a request's reservation with its cost. The command has no reply.</summary>
    public sealed record Commit(string KeyId, string RequestId, Amount Cost) : KeyCommand;
}
