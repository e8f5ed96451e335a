using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Runtime.Identity;

// Reads, encrypts and replaces the wallet key.
public static partial class IdentityStore
{
    /// <summary>Returns whether a data directory's wallet key is encrypted.</summary>
    /// <exception cref="IdentityStoreException">The key file is too large, or is accessible to other users.</exception>
    public static bool IsWalletEncrypted(string dataDirectory) => ReadKeystore(dataDirectory) is not null;

    /// <summary>Returns the contents of the wallet key file if it is encrypted, or null otherwise.</summary>
    /// <exception cref="IdentityStoreException">The key file is too large, or is accessible to other users.</exception>
    public static string? ReadKeystore(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, WalletFile);
        if (!File.Exists(path))
        {
            return null;
        }

        var text = Encoding.UTF8.GetString(Read(path));
        return Keystore.IsKeystore(text) ? text : null;
    }

    /// <summary>Decrypts an encrypted wallet key.</summary>
    /// <exception cref="IdentityStoreException">The password is wrong, or the file is corrupt.</exception>
    public static Secp256k1Wallet UnlockWallet(string dataDirectory, string password)
    {
        var path = Path.Combine(dataDirectory, WalletFile);
        try
        {
            return Keystore.Decrypt(Encoding.UTF8.GetString(Read(path)), password) ?? throw new IdentityStoreException($"Wrong password for {path}.");
        }
        catch (FormatException e)
        {
            throw CreateCorruptKeyError(path, e);
        }
    }

    /// <summary>Parses an unencrypted private key: 64 hex digits, optionally after <c>0x</c> or <c>secp256k1:</c>.</summary>
    /// <exception cref="FormatException">The text is not a private key. The message does not contain the text.</exception>
    public static Secp256k1Wallet ParseWallet(string text)
    {
        var digits = text.AsSpan().Trim();
        if (digits.StartsWith(WalletPrefix))
        {
            digits = digits[WalletPrefix.Length..];
        }
        else if (digits.StartsWith("0x"))
        {
            digits = digits[2..];
        }

        if (Hex.TryParse($"0x{digits}", out var key) && key.Length == 32)
        {
            return Secp256k1Wallet.FromPrivateKey(key);
        }

        throw new FormatException("Expected a JSON keystore, or a private key of 64 hex digits.");
    }

    /// <summary>
    /// Returns the address of the wallet that a data directory belongs to, or null if it has none. Works even if the key file is lost or corrupt, provided that
    /// the binding is intact.
    /// </summary>
    /// <exception cref="IdentityStoreException">The directory has neither a valid binding nor a usable key.</exception>
    public static byte[]? FindWalletAddress(string dataDirectory)
    {
        if (ReadBoundAddress(dataDirectory) is { } bound)
        {
            return bound;
        }

        var hasKey = File.Exists(Path.Combine(dataDirectory, WalletFile));
        return hasKey ? LoadWallet(dataDirectory, unlocked: null).Address.ToArray() : null;
    }

    /// <summary>
    /// Stores a wallet key atomically. An existing key for a different address is backed up first, because that wallet may hold funds. The caller must
    /// ensure that no peer uses the replaced key.
    /// </summary>
    /// <param name="dataDirectory">The peer's data directory.</param>
    /// <param name="wallet">The key to store.</param>
    /// <param name="password">The password that encrypts the key, or null to store the key unencrypted.</param>
    /// <param name="time">The clock for a new binding.</param>
    /// <returns>The path of the replaced key's backup, or null if no key was replaced.</returns>
    /// <exception cref="IdentityStoreException">The identity files are unusable.</exception>
    public static string? SaveWallet(string dataDirectory, Secp256k1Wallet wallet, string? password, TimeProvider time)
    {
        var text = password is null ? $"{WalletPrefix}{Convert.ToHexStringLower(wallet.ExportPrivateKey())}\n" : Keystore.Encrypt(wallet, password);

        // The result replaces what may be the only copy of the key.
        if (password is not null && Keystore.Decrypt(text, password) is null)
        {
            throw new InvalidOperationException("The encrypted key cannot be decrypted. The key file was not changed.");
        }

        PrivateFiles.CreateDirectory(dataDirectory);
        var path = Path.Combine(dataDirectory, WalletFile);
        var backup = File.Exists(path) ? BackUpOtherKey(dataDirectory, wallet) : null;
        if (ReadBoundAddress(dataDirectory) is not { } bound || !wallet.Address.Span.SequenceEqual(bound))
        {
            // A missing binding is recreated for whichever key a crash leaves behind.
            File.Delete(Path.Combine(dataDirectory, BindingFile));
        }

        PrivateFiles.Write(path, Encoding.UTF8.GetBytes(text));

        // An earlier backup of this key could be unencrypted.
        var copy = GetBackupPath(dataDirectory, wallet.Address.Span);
        if (File.Exists(copy))
        {
            File.Delete(copy);
        }

        LoadOrCreate(dataDirectory, time, wallet);
        return backup;
    }

    /// <summary>Loads or creates the identity of a peer, which must be able to sign.</summary>
    /// <exception cref="IdentityStoreException">The files are unusable, or the wallet is encrypted and was not unlocked.</exception>
    internal static PeerIdentity LoadForPeer(PeerOptions options, TimeProvider time)
    {
        var wallet = options.WalletKey is { } key ? Secp256k1Wallet.FromPrivateKey(key.Span) : null;
        var identity = LoadOrCreate(options.DataDirectory, time, wallet);
        if (identity.Wallet is LockedWallet)
        {
            throw new IdentityStoreException(LockedWallet.PasswordRequired);
        }

        return identity;
    }

    /// <summary>Decrypts the wallet key, and returns peer options that include the unlocked wallet.</summary>
    /// <exception cref="IdentityStoreException">The password is wrong, or the files are unusable.</exception>
    public static PeerOptions Unlock(PeerOptions options, string password, TimeProvider time)
    {
        var wallet = UnlockWallet(options.DataDirectory, password);

        // Recreate a lost binding now, because other components load the identity without the key.
        LoadOrCreate(options.DataDirectory, time, wallet);
        return options with { WalletKey = wallet.ExportPrivateKey() };
    }

    private static IWallet LoadWallet(string dataDirectory, IWallet? unlocked)
    {
        var path = Path.Combine(dataDirectory, WalletFile);
        if (ReadKeystore(dataDirectory) is not { } keystore)
        {
            return LoadKey(path, WalletPrefix, static key => Secp256k1Wallet.FromPrivateKey(key), static () => Secp256k1Wallet.Generate().ExportPrivateKey());
        }

        try
        {
            return unlocked ?? new LockedWallet(Keystore.ReadAddress(keystore));
        }
        catch (FormatException e)
        {
            throw CreateCorruptKeyError(path, e);
        }
    }

    /// <summary>Backs up the key file and returns the backup's path. Returns null if the file already holds the given wallet's key.</summary>
    private static string? BackUpOtherKey(string dataDirectory, Secp256k1Wallet wallet)
    {
        var content = Read(Path.Combine(dataDirectory, WalletFile));
        string backup;
        try
        {
            var address = LoadWallet(dataDirectory, null).Address.Span;
            if (address.SequenceEqual(wallet.Address.Span))
            {
                return null;
            }

            backup = GetBackupPath(dataDirectory, address);
        }
        catch (IdentityStoreException)
        {
            // A corrupt key may still be repairable.
            backup = Path.Combine(dataDirectory, ReplacedWalletsFolder, $"corrupt-{Guid.NewGuid():N}.key");
        }

        PrivateFiles.CreateDirectory(Path.GetDirectoryName(backup)!);
        PrivateFiles.Write(backup, content);
        return backup;
    }

    private static byte[]? ReadBoundAddress(string dataDirectory)
    {
        var path = Path.Combine(dataDirectory, BindingFile);
        if (!File.Exists(path))
        {
            return null;
        }

        try
        {
            var binding = IdentityBinding.Parser.ParseFrom(Read(path));
            return IdentityBindings.Verify(binding, out _)?.Address.ToArray();
        }
        catch (InvalidProtocolBufferException)
        {
            // The binding can be recreated from the keys.
            return null;
        }
    }

    private static string GetBackupPath(string dataDirectory, ReadOnlySpan<byte> address) =>
        Path.Combine(dataDirectory, ReplacedWalletsFolder, $"{Hex.Encode(address)}.key");
}
