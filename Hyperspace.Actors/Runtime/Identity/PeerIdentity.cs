using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>A peer's identity: its Ed25519 key pair, its wallet, and the signed proof that the two belong together.</summary>
/// <param name="Keys">The peer's key pair.</param>
/// <param name="Wallet">The peer's wallet.</param>
/// <param name="Binding">The proof that the key pair and the wallet belong together.</param>
public sealed record PeerIdentity(KeyPair Keys, IWallet Wallet, IdentityBinding Binding)
{
    /// <summary>The peer's ID.</summary>
    public PeerId PeerId => Keys.PeerId;
}
