using System.CommandLine;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>wallet</c> commands that encrypt, decrypt, export and import the wallet key.</summary>
internal static class WalletKeyCommands
{
    private const int MaxImportLength = 64 * 1024;

    public static IEnumerable<Command> All() => [Encrypt(), Decrypt(), Export(), Import()];

    private static Command Encrypt()
    {
        var passwordFile = CreatePasswordOption();
        return new Command("encrypt", "Encrypt the wallet key with a password. The peer then needs the password to start.") { passwordFile }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                if (IdentityCommand.Load(parsed).Wallet is not Secp256k1Wallet wallet)
                {
                    throw new CommandException("The wallet key is already encrypted. To change the password, run 'hyperspace wallet decrypt' first.");
                }

                // A cluster process reads the key file again at each failover, and would have no password.
                using var stopped = DirectoryFindings.HasDatabase(data) ? LockStoppedPeer(data) : null;
                var password = await WalletPassword.GetNewAsync(GetPasswordFile(parsed, passwordFile), cancellationToken);
                KeyErrors.Translate(() => IdentityStore.SaveWallet(data, wallet, password, RealTime.Clock));
                return Report(
                    parsed,
                    Describe(wallet, isEncrypted: true),
                    $"Encrypted the key of {EvmAddress.Checksummed(wallet.Address.Span)}. If you lose the password, the funds are lost.",
                    "'hyperspace start' now asks for the password. Before an MCP client or a service can start the peer,",
                    "start it once with --wallet-password-file FILE.",
                    "Earlier backups and cluster exports still contain the unencrypted key."
                );
            }
        );
    }

    private static Command Decrypt()
    {
        var passwordFile = CreatePasswordOption();
        return new Command("decrypt", "Remove the password from the wallet key.") { passwordFile }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                if (!KeyErrors.Translate(() => IdentityStore.IsWalletEncrypted(data)))
                {
                    throw new CommandException($"{data} has no encrypted wallet key. Nothing was changed.");
                }

                var password = await WalletPassword.GetAsync(GetPasswordFile(parsed, passwordFile), "Wallet password: ", cancellationToken);
                var wallet = KeyErrors.Translate(() => IdentityStore.UnlockWallet(data, password));
                KeyErrors.Translate(() => IdentityStore.SaveWallet(data, wallet, null, RealTime.Clock));
                return Report(
                    parsed,
                    Describe(wallet, isEncrypted: false),
                    $"Decrypted the key of {EvmAddress.Checksummed(wallet.Address.Span)}. "
                        + $"Anyone who can read {Path.Combine(data, IdentityStore.WalletFile)} can spend its funds."
                );
            }
        );
    }

    private static Command Export()
    {
        var file = new Argument<FileInfo>("file") { Description = "The keystore file to create." };
        var passwordFile = CreatePasswordOption();
        return new Command("export", "Save the wallet key as a password-protected keystore, which other wallets can import.")
        {
            file,
            passwordFile,
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var (data, path) = (parsed.GetValue(CommonOptions.Data)!.FullName, parsed.GetValue(file)!.FullName);
                if (Path.Exists(path))
                {
                    throw new CommandException($"{path} already exists. Specify a new file.");
                }

                if (parsed.GetValue(file)!.Directory is { Exists: false } directory)
                {
                    throw new CommandException($"The directory {directory.FullName} does not exist. Create it, or specify another file.");
                }

                // Otherwise a mistyped --data would back up a new, empty wallet.
                if (!IdentityStore.Exists(data))
                {
                    throw new CommandException($"No wallet found in {data}. Specify the peer's data directory with --data.");
                }

                var wallet = IdentityCommand.Load(parsed).Wallet;
                var keystore = wallet is Secp256k1Wallet plain
                    ? Keystore.Encrypt(plain, await WalletPassword.GetNewAsync(GetPasswordFile(parsed, passwordFile), cancellationToken))
                    : IdentityStore.ReadKeystore(data)!;
                var result = Describe(wallet, isEncrypted: true);
                result["file"] = KeyErrors.Translate(() =>
                {
                    PrivateFiles.Write(path, Encoding.UTF8.GetBytes(keystore));
                    return path;
                });
                return Report(
                    parsed,
                    result,
                    $"Saved the key of {result["address"]} to {path}, encrypted with {(wallet is LockedWallet ? "the wallet's" : "that")} password.",
                    "The file does not contain channels or the ledger. To back up the whole peer, run 'hyperspace backup'."
                );
            }
        );
    }

    private static Command Import()
    {
        var file = new Argument<FileInfo>("file") { Description = "A keystore, or a file that contains a private key in hex." };
        var passwordFile = CreatePasswordOption();
        return new Command("import", "Use an existing key as the wallet key. The previous key is kept as a backup.") { file, passwordFile }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                var source = GetPasswordFile(parsed, passwordFile);
                var (wallet, password) = await ReadKeyAsync(parsed.GetValue(file)!.FullName, source, cancellationToken);
                ConfigurationFile.Update(data);
                using var stopped = LockStoppedPeer(data);
                if (KeyErrors.Translate(() => IdentityStore.FindWalletAddress(data)) is { } previous && !wallet.Address.Span.SequenceEqual(previous))
                {
                    EnsureReplaceable(data, EvmAddress.Checksummed(previous));
                }

                if (password is null && KeyErrors.Translate(() => IdentityStore.IsWalletEncrypted(data)))
                {
                    password = await WalletPassword.GetNewAsync(source, cancellationToken);
                }

                var backup = KeyErrors.Translate(() => IdentityStore.SaveWallet(data, wallet, password, RealTime.Clock));
                var result = Describe(wallet, password is not null);
                result["backup"] = backup;
                return Report(
                    parsed,
                    result,
                    $"The wallet is now {result["address"]}. Agents can spend from it, up to the daily limit.",
                    password is null
                        ? "The key is not encrypted. To encrypt it, run 'hyperspace wallet encrypt'."
                        : "The key is encrypted, so the peer needs its password to start.",
                    backup is null ? null : $"The previous key is in {backup}. Its funds were not moved."
                );
            }
        );
    }

    private static async Task<(Secp256k1Wallet Wallet, string? Password)> ReadKeyAsync(string path, string? passwordFile, CancellationToken cancellationToken)
    {
        try
        {
            var text = SmallFile.ReadText(path, MaxImportLength);
            if (!Keystore.IsKeystore(text))
            {
                return (IdentityStore.ParseWallet(text), null);
            }

            var password = await WalletPassword.GetAsync(passwordFile, "Keystore password: ", cancellationToken);
            return (Keystore.Decrypt(text, password) ?? throw new CommandException($"Wrong password for {path}. Nothing was changed."), password);
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            // The argument is not repeated, because a user may have passed the key itself.
            var reason = e is FileNotFoundException or DirectoryNotFoundException ? "The file does not exist." : e.Message;
            throw CommandException.Usage($"Cannot import the key. {reason} Nothing was changed.");
        }
    }

    /// <summary>Throws if the wallet key must not be replaced, because channels, debts or pending transactions may depend on it.</summary>
    private static void EnsureReplaceable(string data, string address)
    {
        if (DirectoryFindings.HasDatabase(data) || KeyErrors.Translate(() => PaymentHistory.Exists(data)))
        {
            throw new CommandException(
                $"Cannot replace wallet {address}: this peer has made or received payments, or uses PostgreSQL, so channels and debts may depend on that key. "
                    + "Nothing was changed. Import the key into a new directory with --data."
            );
        }
    }

    private static DataDirectoryLock LockStoppedPeer(string data)
    {
        try
        {
            return KeyErrors.Translate(() =>
            {
                PrivateFiles.CreateDirectory(data);
                return DataDirectoryLock.Acquire(data);
            });
        }
        catch (CommandException e) when (e.ExitCode == DataDirectoryLock.ExitCode)
        {
            throw new CommandException($"A peer is running in {data}. Run 'hyperspace stop' first. Nothing was changed.");
        }
    }

    internal static Option<string?> CreatePasswordOption() =>
        new("--password-file")
        {
            Description = $"The file that contains the password (default: {WalletPassword.Variable}, the peer's --wallet-password-file, or a prompt).",
            HelpName = "file",
        };

    internal static string? GetPasswordFile(ParseResult parsed, Option<string?> option)
    {
        if (parsed.GetValue(option) is { } file)
        {
            // The command line overrides the environment.
            WalletPassword.Inherited = null;
            return file;
        }

        return new Settings(parsed.GetValue(CommonOptions.Data)!.FullName).PasswordFile;
    }

    private static JsonObject Describe(IWallet wallet, bool isEncrypted) =>
        new() { ["address"] = EvmAddress.Checksummed(wallet.Address.Span), ["encrypted"] = isEncrypted };

    private static int Report(ParseResult parsed, JsonObject result, params string?[] lines)
    {
        Console.Out.WriteLine(parsed.GetValue(CommonOptions.Json) ? result.ToJsonString(JsonText.Plain) : string.Join('\n', lines.OfType<string>()));
        return 0;
    }
}
