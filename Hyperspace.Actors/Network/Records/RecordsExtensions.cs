using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.SharedTables;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Records;

/// <summary>Adds the record store to a peer, and declares its files.</summary>
public static partial class RecordsExtensions
{
    /// <inheritdoc cref="StoreManifest"/>
    public static StoreManifest Manifest =>
        new(
            new DataFile(RecordStore.FileName, DataFileUses.Backup, DataFileKind.Database)
            {
                Owner = Component.Records,
                SharedTables = () => RecordTable.Shared,
                Salvage = RecordTable.Salvage,
            },
            new DataFile(ExposureLog.VersionFileName, DataFileUses.Local)
        );

    /// <summary>Registers <see cref="RecordStore"/>, <see cref="RecordExchange"/>, and the logs and services that are built on them.</summary>
    public static IServiceCollection AddRecords(this IServiceCollection services) =>
        services
            .AddSingleton(CreateStore)
            .AddSingleton(s =>
                ActivatorUtilities.CreateInstance<RecordExchange>(s, s.GetRequiredService<PeerIdentity>().Keys, s.GetRequiredService<ILogger<RecordExchange>>())
            )
            .AddSingleton(s => new ExposureLog(
                s.GetRequiredService<RecordExchange>(),
                s.GetRequiredService<PeerOptions>().DataDirectory,
                s.GetRequiredService<TimeProvider>(),
                s.GetRequiredService<ILogger<ExposureLog>>()
            ))
            .AddSingleton(s => new OutcomeLog(
                s.GetRequiredService<PeerIdentity>().PeerId.ToString(),
                s.GetRequiredService<RecordExchange>(),
                s.GetRequiredService<TimeProvider>(),
                s.GetRequiredService<ILogger<OutcomeLog>>()
            ))
            .AddSingleton(s => new UsageLog(
                s.GetRequiredService<RecordExchange>(),
                s.GetRequiredService<TimeProvider>(),
                s.GetRequiredService<ILogger<UsageLog>>()
            ))
            .AddSingleton(s => new CircleModeration(
                s.GetRequiredService<PeerIdentity>().PeerId.ToString(),
                s.GetRequiredService<RecordStore>(),
                s.GetRequiredService<RecordExchange>()
            ));

    private static RecordStore CreateStore(IServiceProvider services)
    {
        var options = services.GetRequiredService<PeerOptions>();
        var logger = services.GetRequiredService<ILogger<RecordStore>>();
        return new RecordStore(
            Path.Combine(options.DataDirectory, RecordStore.FileName),
            services.GetRequiredService<PeerIdentity>().PeerId.ToString(),
            services.GetRequiredService<TimeProvider>(),
            options.Database is { } database
                ? () => StoreOutboxWriter.Start(database, RecordTable.Shared, options.DataDirectory, text => LogWarning(logger, text))
                : null
        );
    }

    [LoggerMessage(EventId = 3105, Level = LogLevel.Warning, Message = "{Warning}")]
    private static partial void LogWarning(ILogger logger, string warning);
}
