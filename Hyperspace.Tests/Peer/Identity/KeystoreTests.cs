using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Tests.Identity;

public sealed class KeystoreTests : IDisposable
{
    private const string Password = "pässword \U0001F511";
    private const int CheapN = 16;

    private readonly string _data = Directory.CreateTempSubdirectory("hyperspace-keystore-").FullName;

    // The leading zero byte is lost by implementations that treat a key as an integer.
    private readonly Secp256k1Wallet _wallet = Secp256k1Wallet.FromPrivateKey([0, .. Keccak256.Hash("keystore"u8)[1..]]);

    private string KeyFile => Path.Combine(_data, IdentityStore.WalletFile);

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [ThoroughFact]
    [Partner("ox")]
    public async Task Keystores_are_interchangeable_with_those_of_ox()
    {
        var missing = await NpmFolder.InstallAsync("payments");
        Skip.If(missing is not null, missing);

        var result = await NpmFolder.RunScriptAsync("payments", "keystore.mjs", Keystore.Encrypt(_wallet, Password, CheapN), Password);

        Assert.Equal(Hex.Encode(_wallet.ExportPrivateKey()), (string?)result["key"]);
        Assert.Equal(
            [_wallet.ExportPrivateKey(), _wallet.ExportPrivateKey()],
            result["keystores"]!.AsArray().Select(keystore => Keystore.Decrypt(keystore!.ToJsonString(), Password)!.ExportPrivateKey())
        );
    }

    [Theory]
    [InlineData("kdfparams", "n", "2097152", "Unsupported scrypt parameters")]
    [InlineData("kdfparams", "n", "1000", "Unsupported scrypt parameters")]
    [InlineData("kdfparams", "p", "100000", "Unsupported scrypt parameters")]
    [InlineData("kdfparams", "r", "0", "Unsupported scrypt parameters")]
    [InlineData("kdfparams", "salt", "5", "'salt' is missing or invalid")]
    [InlineData("cipherparams", "iv", "\"00\"", "'iv' is missing or invalid")]
    [InlineData("cipherparams", "iv", "\"00000000000000000000000000000000\"", "does not match the keystore's address")]
    public void Damaged_or_expensive_keystore_is_rejected(string parent, string member, string value, string error)
    {
        var keystore = JsonNode.Parse(Keystore.Encrypt(_wallet, Password, CheapN))!;
        keystore["crypto"]![parent]![member] = JsonNode.Parse(value);
        Assert.Contains(error, Assert.Throws<FormatException>(() => Keystore.Decrypt(keystore.ToJsonString(), Password)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Encrypted_wallet_shows_its_address_but_signs_only_with_the_password()
    {
        IdentityStore.SaveWallet(_data, _wallet, null, TimeProvider.System);
        PrivateFiles.Write(KeyFile, Encoding.UTF8.GetBytes(Keystore.Encrypt(_wallet, Password, CheapN)));
        var options = new PeerOptions { DataDirectory = _data };

        Assert.Equal(_wallet.Address.ToArray(), IdentityStore.LoadOrCreate(_data, TimeProvider.System).Wallet.Address.ToArray());
        Assert.Equal(
            LockedWallet.PasswordRequired,
            Assert.Throws<IdentityStoreException>(() => IdentityStore.LoadForPeer(options, TimeProvider.System)).Message
        );
        var wrong = Assert.Throws<IdentityStoreException>(() => IdentityStore.Unlock(options, "wrong", TimeProvider.System));
        Assert.StartsWith("Wrong password", wrong.Message, StringComparison.Ordinal);
        var unlocked = IdentityStore.LoadForPeer(IdentityStore.Unlock(options, Password, TimeProvider.System), TimeProvider.System);
        Assert.Equal(_wallet.SignDigest(new byte[32]), unlocked.Wallet.SignDigest(new byte[32]));
    }

    [Fact]
    public void Replaced_key_is_backed_up_until_it_is_the_wallet_again()
    {
        var first = IdentityStore.LoadOrCreate(_data, TimeProvider.System);

        var backup = IdentityStore.SaveWallet(_data, _wallet, null, TimeProvider.System)!;

        var second = IdentityStore.LoadOrCreate(_data, TimeProvider.System);
        Assert.Equal((first.PeerId, Hex.Encode(_wallet.Address.Span)), (second.PeerId, Hex.Encode(second.Binding.WalletAddress.Span)));
        var other = IdentityStore.SaveWallet(_data, IdentityStore.ParseWallet(File.ReadAllText(backup)), null, TimeProvider.System);
        Assert.Equal(first.Wallet.Address.ToArray(), IdentityStore.FindWalletAddress(_data));
        Assert.Equal(other, Assert.Single(Directory.GetFiles(Path.GetDirectoryName(backup)!)));
    }

    [Fact]
    public void Corrupt_key_is_backed_up_when_the_wallet_is_restored()
    {
        IdentityStore.SaveWallet(_data, _wallet, null, TimeProvider.System);
        File.WriteAllText(KeyFile, "secp256k1:half");

        Assert.Equal(_wallet.Address.ToArray(), IdentityStore.FindWalletAddress(_data));
        Assert.Equal("secp256k1:half", File.ReadAllText(IdentityStore.SaveWallet(_data, _wallet, null, TimeProvider.System)!));
    }
}
