using System.Runtime.Versioning;
using System.Text;
using Hyperspace.Actors.Runtime.Identity;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Identity;

public sealed class IdentityStoreTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("hyperspace-identity-").FullName;
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch.AddDays(20_000));

    private string Data => Path.Combine(_directory, "data");

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void Second_start_loads_the_same_identity()
    {
        var first = IdentityStore.LoadOrCreate(Data, _time);
        _time.Advance(TimeSpan.FromDays(1));
        var second = IdentityStore.LoadOrCreate(Data, _time);
        Assert.Equal(first.PeerId, second.PeerId);
        Assert.Equal(first.Wallet.Address.ToArray(), second.Wallet.Address.ToArray());
        Assert.Equal(first.Binding, second.Binding);
        Assert.Equal(
            ["identity.binding", "identity.key", "wallet.key"],
            Directory.GetFiles(Data).Select(f => Path.GetFileName(f)!).Order(StringComparer.Ordinal)
        );
    }

    [SkippableFact]
    [UnsupportedOSPlatform("windows")]
    public void Identity_files_are_accessible_only_to_the_owner()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows does not have Unix file modes.");
        IdentityStore.LoadOrCreate(Data, _time);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute, File.GetUnixFileMode(Data));
        Assert.All(Directory.GetFiles(Data), f => Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(f)));
    }

    [SkippableTheory]
    [UnsupportedOSPlatform("windows")]
    [InlineData("identity.key")]
    [InlineData("wallet.key")]
    public void Key_file_readable_by_other_users_is_rejected_with_a_chmod_hint(string file)
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows does not have Unix file modes.");
        IdentityStore.LoadOrCreate(Data, _time);
        File.SetUnixFileMode(Path.Combine(Data, file), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead);
        var error = Assert.Throws<IdentityStoreException>(() => IdentityStore.LoadOrCreate(Data, _time));
        Assert.Contains("chmod 600", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("identity.key", "")]
    [InlineData("identity.key", "ed25519:00")]
    [InlineData("identity.key", "ed25519:zz61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60")]
    [InlineData("wallet.key", "secp256k1:0000000000000000000000000000000000000000000000000000000000000000")]
    [InlineData("wallet.key", "ed25519:9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60")]
    public void Corrupt_key_file_is_reported_and_left_unchanged(string file, string content)
    {
        IdentityStore.LoadOrCreate(Data, _time);
        var path = Path.Combine(Data, file);
        File.WriteAllText(path, content);
        var error = Assert.Throws<IdentityStoreException>(() => IdentityStore.LoadOrCreate(Data, _time));
        Assert.Contains(path, error.Message, StringComparison.Ordinal);
        Assert.Contains("backup", error.Message, StringComparison.Ordinal);
        Assert.Equal(content, File.ReadAllText(path));
    }

    [Fact]
    public void Key_with_one_changed_digit_does_not_match_its_binding()
    {
        IdentityStore.LoadOrCreate(Data, _time);
        var path = Path.Combine(Data, "wallet.key");
        var content = Encoding.ASCII.GetBytes(File.ReadAllText(path));
        content[^2] = content[^2] == '1' ? (byte)'2' : (byte)'1';
        File.WriteAllBytes(path, content);
        var error = Assert.Throws<IdentityStoreException>(() => IdentityStore.LoadOrCreate(Data, _time));
        Assert.Contains("is not a valid binding", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("identity.key")]
    [InlineData("wallet.key")]
    [InlineData("identity.key", "wallet.key", "identity.binding")]
    public void Missing_key_beside_existing_data_is_not_replaced(params string[] lost)
    {
        IdentityStore.LoadOrCreate(Data, _time);
        File.WriteAllBytes(Path.Combine(Data, Actors.Memory.Records.NoteStore.FileName), []);
        Array.ForEach(lost, name => File.Delete(Path.Combine(Data, name)));
        var error = Assert.Throws<IdentityStoreException>(() => IdentityStore.LoadOrCreate(Data, _time));
        Assert.Contains($"{lost[0]} is missing. Restore the file from a backup.", error.Message, StringComparison.Ordinal);
        Assert.False(File.Exists(Path.Combine(Data, lost[0])));
    }

    [Fact]
    public void Corrupt_binding_is_rejected_and_a_missing_binding_is_recreated()
    {
        var first = IdentityStore.LoadOrCreate(Data, _time);
        var path = Path.Combine(Data, "identity.binding");
        File.WriteAllBytes(path, [0xff, 0xff]);
        Assert.Throws<IdentityStoreException>(() => IdentityStore.LoadOrCreate(Data, _time));
        File.Delete(path);
        Assert.Equal(first.Binding, IdentityStore.LoadOrCreate(Data, _time).Binding);
    }

    [Fact]
    public async Task Concurrent_starts_agree_on_one_identity()
    {
        // Repeat many times, because the race in which one start replaces another's key occurs in about 1 of 100 rounds.
        for (var round = 0; round < Thorough.Of(100, 10); round++)
        {
            var data = Path.Combine(Data, $"{round}");
            var identities = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => Task.Run(() => IdentityStore.LoadOrCreate(data, _time))));
            Assert.Single(identities.Select(i => i.PeerId).Distinct());
            Assert.Single(identities.Select(i => Convert.ToHexString(i.Wallet.Address.Span)).Distinct());
            Assert.Equal(3, Directory.GetFiles(data).Length);
        }
    }
}
