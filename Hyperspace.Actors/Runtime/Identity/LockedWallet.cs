namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>An encrypted wallet that was loaded without its password. Only its address is available.</summary>
/// <param name="Address">The wallet's 20-byte address.</param>
public sealed record LockedWallet(ReadOnlyMemory<byte> Address) : IWallet
{
    /// <summary>The error message for an operation that needs the key.</summary>
    public const string PasswordRequired =
        "The wallet key is encrypted, and no password was given. Run 'hyperspace start' in a terminal to enter it. For unattended starts, "
        + "pass --wallet-password-file FILE to 'hyperspace start' once, or set HYPERSPACE_WALLET_PASSWORD.";

    /// <summary>Always throws <see cref="IdentityStoreException"/>.</summary>
    public byte[] SignDigest(ReadOnlySpan<byte> digest) => throw new IdentityStoreException(PasswordRequired);
}
