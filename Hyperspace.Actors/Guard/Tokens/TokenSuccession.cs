using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Guard.Tokens;

/// <summary>Decides whose idempotency keys and item names a new token continues. This type does no I/O.</summary>
/// <remarks>
/// A token takes the key space of its tenant's valid tokens, or else that of its name's last token, or else its tenant's last one. It must have all task
/// types of an earlier holder. Two tenants never hold one key space at the same time, because either could take the other's keys in advance.
/// </remarks>
internal sealed class TokenSuccession
{
    private readonly ScopedToken _token;
    private readonly string _tenant;
    private readonly List<ScopedToken> _valid;
    private readonly List<ScopedToken> _ended;

    public TokenSuccession(TokensState state, ScopedToken token)
    {
        // Every holder of a key space has the task types of its first holder, so tokens without a common task type do not matter.
        var taskTypes = token.CanSpend ? token.GetGrant()!.TaskTypes : [];
        var hasEnded = state
            .FindEnded(taskTypes)
            .Concat(state.FindByTaskTypes(taskTypes))
            .Where(other => other.CanSpend && other.SecretHash != token.SecretHash)
            .ToLookup(other => other.IsRevoked || other.IsExpired(token.CreatedAt));
        _token = token;
        _tenant = token.GetTenant();
        _valid = [.. hasEnded[false]];
        _ended = [.. hasEnded[true]];
    }

    private ScopedToken? Namesake => _ended.FindLast(other => other.Name == _token.Name);

    /// <summary>Returns the token with its key space, or refuses a replacement that would lose its keys to a forgotten token.</summary>
    public Reply<ScopedToken> AssignKeySpace()
    {
        if (_token.Grant is not { } grant)
        {
            return _token;
        }

        if (_valid.Find(IsSameTenant) is { } sibling)
        {
            return With(sibling.GetKeySpace());
        }

        var inherited = Namesake?.GetKeySpace();
        if (_valid.Find(other => other.GetKeySpace() == inherited && IsCovered(other)) is { } holder)
        {
            return new Refusal(
                ErrorCodes.Conflict,
                $"The token '{holder.Name}' still uses the idempotency keys and stored items of '{_token.Name}'. "
                    + "Revoke it first to take them over, or choose another name to start without them."
            );
        }

        var mayInherit = _ended.Exists(other => other.GetKeySpace() == inherited && IsCovered(other));
        string?[] spaces = [mayInherit ? inherited : null, _ended.FindLast(IsSameTenant)?.GetKeySpace(), _tenant];
        return With(spaces.OfType<string>().Except(_valid.Select(other => other.GetKeySpace())).FirstOrDefault($"#{_token.Id}"));

        ScopedToken With(string space) => _token with { Grant = grant with { KeySpace = space == _tenant ? null : space } };
    }

    /// <summary>Returns a warning if the token, which has its key space, looks like a replacement but continues other keys.</summary>
    public string? FindWarning()
    {
        if (Namesake is { } earlier && earlier.GetKeySpace() != _token.GetKeySpace())
        {
            return $"The token does not continue the idempotency keys and stored items of the earlier '{earlier.Name}', so a repeated request runs again.";
        }

        return Namesake is null && !_valid.Exists(IsSameTenant) && _valid.Find(IsCovered) is { } narrower
            ? $"To replace '{narrower.Name}' and keep its idempotency keys and stored items, revoke both tokens, and create this one under that name."
            : null;
    }

    private bool IsSameTenant(ScopedToken other) => other.GetTenant() == _tenant;

    private bool IsCovered(ScopedToken other) => other.GetGrant()!.TaskTypes.All(_token.GetGrant()!.TaskTypes.Contains);
}
