using Akka.Configuration;
using Akka.Dispatch;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// Runs actors on the thread pool in the order in which they became ready. Under load, a mailbox fills while it waits, so its messages share a turn and a
/// commit. Akka's default executor uses the sending thread's own queue, which runs the newest actor first, usually for a single message.
/// </summary>
internal sealed class FifoExecutor(Config config, IDispatcherPrerequisites prerequisites) : ExecutorServiceConfigurator(config, prerequisites)
{
    public override ExecutorService Produce(string id) => new Service(id);

    private sealed class Service(string id) : ExecutorService(id)
    {
        public override void Execute(IRunnable run) => ThreadPool.UnsafeQueueUserWorkItem(run, preferLocal: false);

        public override void Shutdown() { }
    }
}
