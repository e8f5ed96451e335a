namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>The collection of tests that need js-libp2p. The classes run one at a time, after the npm packages are installed.</summary>
[CollectionDefinition(Name)]
public sealed class JsLibp2pCollection : ICollectionFixture<JsLibp2pFixture>
{
    public const string Name = "js-libp2p";
}

/// <summary>
/// Installs js-libp2p 2 and 3 (<c>Interop/js/libp2p-2</c> and <c>libp2p-3</c>) once per checkout, and again when a lock file changes. Tests are skipped with a
/// reason if node or npm is missing. Tests with version 2 run only in the thorough suite.
/// </summary>
public sealed class JsLibp2pFixture : IAsyncLifetime
{
    private const int Newest = 3;
    private string? _missing;

    public static string Folder(int line) => NpmFolder.PathOf($"libp2p-{line}");

    public async Task InitializeAsync()
    {
        foreach (var line in Thorough.Of<int[]>([2, Newest], [Newest]))
        {
            _missing ??= await NpmFolder.InstallAsync($"libp2p-{line}");
        }
    }

    public Task DisposeAsync() => Task.CompletedTask;

    /// <summary>Starts a js-libp2p peer of the given major version (2 or 3), or skips the test if that version is unavailable.</summary>
    public async Task<JsPeer> StartAsync(int line, object? options = null)
    {
        Skip.If(line != Newest && !Thorough.IsEnabled, Thorough.Skip);
        Skip.If(_missing is not null, _missing);
        return await JsPeer.StartAsync(line, options);
    }
}
