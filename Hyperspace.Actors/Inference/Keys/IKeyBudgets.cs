using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Inference.Keys;

/// <summary>Enforces the spending limits of inference keys. For each key, <c>spent + reserved ≤ limit</c> holds across concurrency and crashes.</summary>
internal interface IKeyBudgets
{
    /// <summary>Raises a request's reservation to <paramref name="total"/>. Returns a refusal if the key is revoked or its limit is too low, or null.</summary>
    Task<Refusal?> ReserveAsync(string keyId, string requestId, Amount total);

    /// <summary>Replaces a request's reservation with its cost, which may be zero. A reservation that is never committed counts as spent.</summary>
    void Commit(string keyId, string requestId, Amount cost);
}
