using System.CommandLine;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.Health;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Options;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The peer whose wallet or chain settings a command uses. The peer can be running or stopped.</summary>
internal sealed class WalletPeer : IDisposable
{
    private readonly string _data;
    private readonly ApiClient? _client;

    /// <summary>Finds the peer in the command's data directory, and creates its keys if they do not exist.</summary>
    /// <exception cref="CommandException">The keys are unusable, or the peer is starting or stopping.</exception>
    public WalletPeer(ParseResult parsed)
    {
        _data = parsed.GetValue(CommonOptions.Data)!.FullName;
        Address = IdentityCommand.Load(parsed).Wallet.Address;
        try
        {
            DataDirectoryLock.Acquire(_data).Dispose();
        }
        catch (CommandException e) when (e.ExitCode == DataDirectoryLock.ExitCode)
        {
            if (!File.Exists(Path.Combine(_data, PeerLocation.UrlFileName)))
            {
                throw new CommandException($"The peer in {_data} is starting or stopping. Try again in a moment.");
            }

            _client = ApiClient.ForDataDirectory(_data);
        }
    }

    /// <summary>The wallet's 20-byte address.</summary>
    public ReadOnlyMemory<byte> Address { get; }

    /// <summary>Whether the peer is running.</summary>
    public bool IsRunning => _client is not null;

    /// <summary>Returns the wallet's summary. For a stopped peer, the summary has no channel totals.</summary>
    public async Task<WalletSummary> GetSummaryAsync(CancellationToken cancellationToken)
    {
        using var waiting = ProgressIndicator.Start("Reading balances");
        if (_client is null)
        {
            return await WalletReport.CreateAsync(ReadSavedOptions(), Address, null, cancellationToken);
        }

        return await _client.CallAsync(new WalletGet(), cancellationToken);
    }

    /// <summary>Opens the peer's chains file for editing. Also returns the wallet summary, which includes the peer's limits.</summary>
    public async Task<(ChainsFileEditor File, WalletSummary Summary)> EditChainsAsync(CancellationToken cancellationToken)
    {
        // The chains of a stopped peer are not queried, because the edit may replace a broken URL.
        var summary = _client is null
            ? await WalletReport.CreateAsync(ReadSavedOptions() with { Chains = [] }, Address, null, cancellationToken)
            : await _client.CallAsync(new WalletGet(), cancellationToken);
        var path = summary.ChainsFile ?? ReadSavedOptions().ChainsFile ?? Path.Combine(_data, ChainsFile.Name);
        return (new ChainsFileEditor(path, _data), summary);
    }

    /// <summary>
    /// Saves the chain settings and applies them to the running peer. Returns instructions for the user if the peer is a cluster that must be restarted, or
    /// null otherwise.
    /// </summary>
    /// <exception cref="CommandException">The settings are invalid, or the peer rejected them. The file is then unchanged.</exception>
    public async Task<string?> SaveAsync(ChainsFileEditor file, CancellationToken cancellationToken)
    {
        if (file.HasChanges)
        {
            file.Save();
        }

        bool isCluster;
        try
        {
            if (_client is null)
            {
                isCluster = ReadSavedOptions().Database?.Cluster is not null;
            }
            else
            {
                var reload = await _client.CallAsync(new WalletReloadChains(), cancellationToken);
                isCluster = reload.RestartRequired;
            }
        }
        catch (CommandException e) when (e.JsonRpcCode is not null && file.HasChanges)
        {
            file.Revert();
            throw new CommandException($"{e.Message} {file.Path} was not changed.", e.Code);
        }

        if (!isCluster || !file.HasChanges)
        {
            return null;
        }

        return $"This peer is a cluster, so the new settings are not in effect yet. Copy {file.Path} to every process, "
            + $"run 'hyperspace config set chains {file.Path}', then restart all processes, the leader last.";
    }

    public void Dispose() => _client?.Dispose();

    private PeerOptions ReadSavedOptions() => new Settings(_data).Read().Options;
}
