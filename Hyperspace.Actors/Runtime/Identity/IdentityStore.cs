using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Runtime.Identity;

/// <summary>
/// The exception that is thrown when a peer's identity files cannot be used. The message names the file and the remedy, and never contains a key.
/// </summary>
public sealed class IdentityStoreException(string message, Exception? inner = null) : Exception(message, inner);

/// <summary>
/// Stores a peer's identity in three files in its data directory, each with mode 0600. <c>identity.key</c> contains <c>ed25519:</c> followed by the seed in
/// hex. <c>wallet.key</c> contains <c>secp256k1:</c> followed by the private key in hex, or a <see cref="Keystore"/>. <c>identity.binding</c> contains a
/// protobuf <c>IdentityBinding</c>.
/// </summary>
public static partial class IdentityStore
{
    /// <summary>The name of the identity key file. A directory without this file is not a peer's data directory.</summary>
    public const string KeyFile = "identity.key";

    /// <summary>The name of the wallet key file.</summary>
    public const string WalletFile = "wallet.key";

    private const string ReplacedWalletsFolder = "replaced-wallets";
    private const string BindingFile = "identity.binding";
    private const string KeyPrefix = "ed25519:";
    private const string WalletPrefix = "secp256k1:";
    private const long MaxFileBytes = 4096;
    private const UnixFileMode GroupOrOtherAccess =
        UnixFileMode.GroupRead
        | UnixFileMode.GroupWrite
        | UnixFileMode.GroupExecute
        | UnixFileMode.OtherRead
        | UnixFileMode.OtherWrite
        | UnixFileMode.OtherExecute;

    // Files that a peer creates only after both keys.
    private static readonly string[] FilesAfterKeys = [BindingFile, "memory.db"];

    /// <summary>Declares the identity files as part of the peer's persistent data.</summary>
    public static StoreManifest Manifest =>
        new(
            new DataFile(KeyFile, DataFileUses.Backup | DataFileUses.Export | DataFileUses.RequiredKey) { DescribeLoss = DescribeLoss },
            new DataFile(WalletFile, DataFileUses.Backup | DataFileUses.Export | DataFileUses.RequiredKey),
            new DataFile(BindingFile, DataFileUses.Backup | DataFileUses.Export),
            new DataFile(ReplacedWalletsFolder, DataFileUses.Backup | DataFileUses.Export, DataFileKind.Folder)
        );

    /// <summary>
    /// Loads the identity, or creates it for a new peer. Each file is created atomically. If two processes start concurrently, both use the files that were
    /// written first. A new directory gets mode 0700, and an existing directory keeps its mode. A key file is rejected if other users can access it.
    /// </summary>
    /// <param name="dataDirectory">The peer's data directory.</param>
    /// <param name="time">The clock for a new binding.</param>
    /// <param name="unlocked">The decrypted wallet, if its file is encrypted. Without it, the identity has a <see cref="LockedWallet"/>.</param>
    /// <exception cref="IdentityStoreException">A file is lost or corrupt, is accessible to other users, or does not match the other files.</exception>
    public static PeerIdentity LoadOrCreate(string dataDirectory, TimeProvider time, IWallet? unlocked = null)
    {
        if (DescribeLoss(dataDirectory) is { } loss)
        {
            throw new IdentityStoreException(loss);
        }

        PrivateFiles.CreateDirectory(dataDirectory);
        var keys = LoadKey(Path.Combine(dataDirectory, KeyFile), KeyPrefix, static seed => KeyPair.FromSeed(seed), GenerateSeed);
        var wallet = LoadWallet(dataDirectory, unlocked);
        var binding = LoadBinding(Path.Combine(dataDirectory, BindingFile), keys, wallet, time);
        return new PeerIdentity(keys, wallet, binding);
    }

    /// <summary>Returns whether a data directory contains an identity.</summary>
    public static bool Exists(string dataDirectory) => File.Exists(Path.Combine(dataDirectory, KeyFile));

    // The other files are checked first, because a concurrent start may be creating the keys.
    private static string? DescribeLoss(string directory)
    {
        if (!FilesAfterKeys.Any(IsPresent))
        {
            return null;
        }

        string[] keyFiles = [KeyFile, WalletFile];
        var missing = Array.Find(keyFiles, name => !IsPresent(name));
        if (missing is null)
        {
            return null;
        }

        return $"{directory} contains a peer's data, but {missing} is missing. Restore the file from a backup. "
            + "Without this key, the peer's identity or funds are lost. To start as a new peer, specify another directory with --data.";

        bool IsPresent(string name) => File.Exists(Path.Combine(directory, name));
    }

    private static byte[] GenerateSeed()
    {
        using var fresh = KeyPair.Generate();
        return fresh.ExportSeed();
    }

    private static T LoadKey<T>(string path, string prefix, Func<byte[], T> read, Func<byte[]> generate)
    {
        if (!File.Exists(path))
        {
            var fresh = generate();
            WriteNew(path, System.Text.Encoding.ASCII.GetBytes(prefix + Convert.ToHexStringLower(fresh) + "\n"));
            CryptographicOperations.ZeroMemory(fresh);
        }

        var text = System.Text.Encoding.ASCII.GetString(Read(path)).TrimEnd();
        try
        {
            if (!text.StartsWith(prefix, StringComparison.Ordinal))
            {
                throw new FormatException($"The file does not start with '{prefix}'.");
            }

            return read(Convert.FromHexString(text.AsSpan(prefix.Length)));
        }
        catch (FormatException e)
        {
            throw CreateCorruptKeyError(path, e);
        }
    }

    private static IdentityStoreException CreateCorruptKeyError(string path, FormatException cause) =>
        new(
            $"The key file {path} is corrupt. Restore it from a backup. Without this key, the peer's identity and funds are lost. "
                + $"To start as a new peer, specify another directory with --data. Details: {cause.Message}",
            cause
        );

    private static IdentityBinding LoadBinding(string path, KeyPair keys, IWallet wallet, TimeProvider time)
    {
        if (!File.Exists(path))
        {
            WriteNew(path, IdentityBindings.Create(keys, wallet, time.GetUtcNow()).ToByteArray());
        }

        IdentityBinding binding;
        try
        {
            binding = IdentityBinding.Parser.ParseFrom(Read(path));
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new IdentityStoreException(
                $"The file {path} is corrupt. Delete it, and it will be recreated from the peer's identity key and wallet key.",
                e
            );
        }

        if (
            IdentityBindings.Verify(binding, out var reason) is { } verified
            && verified.Peer == keys.PeerId
            && verified.Address.Span.SequenceEqual(wallet.Address.Span)
        )
        {
            return binding;
        }

        var detail = reason.Length > 0 ? $" ({reason})" : "";
        throw new IdentityStoreException(
            $"The file {path} is not a valid binding: it does not prove that the keys in {KeyFile} and {WalletFile} belong to the same "
                + $"peer{detail}. If a key is corrupt, restore it from a backup. "
                + $"If you replaced a key intentionally, delete {BindingFile} so that a new one is created."
        );
    }

    private static byte[] Read(string path)
    {
        if (!OperatingSystem.IsWindows() && (File.GetUnixFileMode(path) & GroupOrOtherAccess) != 0)
        {
            throw new IdentityStoreException(
                $"Other users on this machine can access {path}. Run: chmod 600 '{path}'. "
                    + $"If another user may have read the file, replace it with a new one."
            );
        }

        if (new FileInfo(path).Length <= MaxFileBytes)
        {
            return File.ReadAllBytes(path);
        }

        throw new IdentityStoreException($"The file {path} is corrupt: it exceeds {MaxFileBytes} bytes. Restore it from a backup.");
    }

    /// <summary>
    /// Creates a file atomically. The content is written to a temporary file and flushed to disk. The temporary file is then moved into place, unless another
    /// process has created the target file first.
    /// </summary>
    private static void WriteNew(string path, byte[] content)
    {
        try
        {
            PrivateFiles.Write(path, content, temporary => MoveWithoutOverwriting(temporary, path));
        }
        catch (IOException) when (File.Exists(path))
        {
            // Another process created the file first, so use that file.
        }
        finally
        {
            CryptographicOperations.ZeroMemory(content);
        }
    }

    // On Unix, File.Move checks and then renames, so it could overwrite a wallet that was created in between. A hard link never overwrites.
    private static void MoveWithoutOverwriting(string temporary, string path)
    {
        try
        {
            File.CreateHardLink(path, temporary);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException && !File.Exists(path))
        {
            // Some file systems, such as exFAT and shared folders, have no hard links.
            File.Move(temporary, path, overwrite: false);
        }
    }
}
