using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>The files of a sale. An input that has not arrived is refused before payment, and an output that cannot leave is refunded.</summary>
internal static class SoldFiles
{
    /// <summary>Returns a refusal if a peer may not send files of a total size to a tool.</summary>
    public static async Task<Refusal?> AdmitFilesAsync(this Seller seller, PeerId caller, string name, long bytes, CancellationToken cancellationToken)
    {
        await seller.Catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (seller.Catalog.State.Tools.GetValueOrDefault(name) is { } tool && seller.Offers(tool.Definition.Audience, caller))
        {
            return FileCalls.ValidateInput(seller.Catalog.Runners.GetRunner(tool.Provider), bytes);
        }

        return seller.Slots.FindDeparted(name) is { } departed && seller.Offers(departed.Audience, caller)
            ? SlotPool.Absent
            : new(ErrorCodes.ToolNotFound, "This peer does not offer the tool. Run discovery again.");
    }

    /// <summary>Returns a refusal unless the caller has exchanged every file of a valid call with this peer. An HTTP buyer has none.</summary>
    public static Refusal? ValidateFiles(this Seller seller, string parameters, PeerId? caller) =>
        FileRef.FindAll(parameters).All(file => caller is not null && seller.Files?.Holds(FileHolder.Peer(caller.ToString()), file) == true)
            ? null
            : new(ErrorCodes.InvalidParams, "The parameters name a file that the caller has not sent. Call the tool from a peer that has the file.");

    /// <summary>Records a call's use of its input files, so that erasing the call deletes them. Returns a refusal if the storage fails.</summary>
    public static ValueTask<Refusal?> RecordInputFilesAsync(this Seller seller, ToolOrder order) =>
        seller.Files?.GrantAsync(FileRef.FindAll(order.Parameters), FileHolder.Call(order.ResultTag)) ?? default;

    /// <summary>Lets the buyer fetch the files of a result, or embeds them for an HTTP buyer. Returns a failure if they cannot be delivered.</summary>
    public static async ValueTask<ToolRunResult> DeliverFilesAsync(this Seller seller, ToolOrder order, ToolRunResult run)
    {
        if (FileRef.FindAll(run.Structured) is not { Count: > 0 } files || seller.Files is not { } store)
        {
            return run;
        }

        using var pin = store.Pin(files);
        var (bytes, max) = (FileStore.Measure(files), order.MaxFileBytes ?? FileLimits.MaxInlineBytes);
        var refusal = await store.GrantAsync(files, FileHolder.Call(order.ResultTag)).ConfigureAwait(false);
        if (refusal is null && (order.Caller is null || seller.IsStranger(order.Caller.ToString())))
        {
            refusal = store.ChargeStrangers(files);
        }

        if (bytes > max)
        {
            refusal = new(ErrorCodes.TooLarge, $"The result's files have {bytes} bytes, but the caller accepts at most {max}. Request less data, or a link.");
        }

        if (refusal is null && order.MaxFileBytes is null)
        {
            return await EmbedAsync(store, run).ConfigureAwait(false);
        }

        var buyer = FileHolder.Peer($"{order.Caller}");
        refusal ??= FileTransfers.ValidateRelay(FileStore.Measure(files.Where(file => !store.Holds(buyer, file))), order.RelayRoom);
        if (refusal is null)
        {
            refusal = await store.GrantAsync(files, buyer).ConfigureAwait(false);
        }

        return refusal is null ? run : ToolRunResult.Failure(refusal.Code, refusal.Message);
    }

    /// <summary>Returns a result with all its files as blocks, or a failure if any part would be missing.</summary>
    public static async Task<ToolRunResult> EmbedAsync(FileStore store, ToolRunResult run)
    {
        var (blocks, isComplete) = await FileBlocks.EmbedAsync(store, run.Structured, run.Blocks).ConfigureAwait(false);
        if (!isComplete)
        {
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, "The provider could not read a file of the result. Make a new call.");
        }

        var embedded = ToolRunResult.Success(run.Content, run.Structured, blocks);
        return embedded.TruncationNote is { } omitted ? ToolRunResult.Failure(ErrorCodes.TooLarge, omitted) : embedded;
    }
}
