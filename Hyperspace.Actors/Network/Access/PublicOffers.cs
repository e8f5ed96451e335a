namespace Hyperspace.Actors.Network.Access;

/// <summary>The kinds of service that this peer offers to strangers.</summary>
/// <param name="HasTools">Whether a tool, worker or agent is public.</param>
/// <param name="HasModels">Whether a model is public.</param>
/// <param name="HasPrices">Whether any of them has a price.</param>
internal readonly record struct PublicOffers(bool HasTools, bool HasModels, bool HasPrices);

/// <summary>Returns the current offers, after waiting for the tool registry to load.</summary>
internal delegate Task<PublicOffers> PublicOffersSource(CancellationToken cancellationToken);
