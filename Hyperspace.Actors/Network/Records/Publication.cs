namespace Hyperspace.Actors.Network.Records;

/// <summary>Confirms that records are stored on this peer. They reach their audience without any further call, even after a restart.</summary>
/// <param name="circles">For each circle of the records, the connected members' confirmations. A confirmation never fails.</param>
public sealed class Publication(params IReadOnlyList<IReadOnlyList<Task<bool>>> circles)
{
    /// <summary>The confirmations that an erasure or a change of rights waits for: those of all members that respond.</summary>
    public const int AllMembers = int.MaxValue;

    /// <summary>Waits until enough other members have stored all the records, or until no further confirmation can be expected.</summary>
    /// <param name="needed">The number of confirmations that the write promises.</param>
    /// <returns>The number of confirmations so far, which is 0 if the records are still waiting. With several circles, the lowest number counts.</returns>
    public async Task<int> WaitAsync(int needed)
    {
        var counts = await Task.WhenAll(circles.Select(members => WaitAsync(members, needed))).ConfigureAwait(false);
        return counts.DefaultIfEmpty().Min();
    }

    private static async Task<int> WaitAsync(IReadOnlyList<Task<bool>> members, int needed)
    {
        var count = 0;
        await foreach (var confirmation in Task.WhenEach(members).ConfigureAwait(false))
        {
            var isStored = await confirmation.ConfigureAwait(false);
            count += isStored ? 1 : 0;
            if (count >= needed)
            {
                break;
            }
        }

        return count;
    }
}
