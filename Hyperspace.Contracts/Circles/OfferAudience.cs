namespace Hyperspace.Contracts.Circles;

/// <summary>Selects the audience of a tool, worker, agent, skill or model. The default value selects a private audience for a new offer.</summary>
/// <param name="Requested">The audience that the user named, or null.</param>
/// <param name="Default">The default audience of the request, or null for private. A public default counts as private.</param>
public readonly record struct OfferAudience(Audience? Requested, Audience? Default = null)
{
    /// <summary>Whether the offer will be public. Only a request for the public makes an offer public.</summary>
    public bool IsPublic => Requested is { IsPublic: true };

    /// <summary>
    /// Returns the audience of the offer. A replacement never inherits the public, because it may have other credentials or another backend. It inherits any
    /// other audience, but becomes private if it comes from a different circle or project.
    /// </summary>
    /// <param name="replaced">The audience of the offer that is replaced, or null for a new offer.</param>
    public Audience Resolve(Audience? replaced)
    {
        var own = Default is { IsPublic: false } ? Default : Audience.Private;
        var inherited = replaced is { IsPublic: false } ? replaced : own;
        return Requested ?? (own.Owner.Length == 0 || own.Owner == inherited.Owner ? inherited : Audience.PrivateTo(own.Owner));
    }
}
