namespace Hyperspace.Tests.Clusters;

/// <summary>
/// The PostgreSQL fixture, which stops when its tests finish. <c>.ci/run</c> installs PostgreSQL. If it is missing, the tests are skipped with that reason.
/// </summary>
public sealed class PostgresServer : LocalPostgres, IAsyncLifetime
{
    private bool _isAvailable;

    /// <summary>Starts the server and waits until it is ready.</summary>
    public async Task InitializeAsync() => _isAvailable = Thorough.IsEnabled && !OperatingSystem.IsWindows() && await TryBeginAsync();

    /// <summary>Creates an empty database, or skips the test if PostgreSQL is not available.</summary>
    public Task<string> CreateAsync()
    {
        Skip.If(OperatingSystem.IsWindows(), "The PostgreSQL tests control processes with Unix signals.");
        Skip.If(!_isAvailable, Missing);
        return CreateDatabaseAsync();
    }

    public Task DisposeAsync() => EndAsync();
}

/// <summary>The tests that share the PostgreSQL server. They run sequentially because some of them restart it.</summary>
[CollectionDefinition(Name)]
public sealed class PostgresCollection : ICollectionFixture<PostgresServer>
{
    public const string Name = "PostgreSQL";
}
