using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Fleet.Simulation.Operations;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Simulation.Uploads;

/// <summary>The real files of one member, behind a slow connection that ends with its fleetd.</summary>
internal sealed class SimulatedHolder(SimulatedCluster cluster, SimulatedMachine machine, OtherHolders others) : IFileHolder
{
    private readonly string _state = Path.Join(cluster.Directory, machine.Id);
    private OwnFiles _own = null!;
    private Task[] _loops = [];

    public string Address => machine.Id;

    public SimulatedMachine Machine => machine;

    public bool IsFull { get; set; }

    public string[] Files => Directory.Exists($"{_state}/uploads") ? Directory.GetFiles($"{_state}/uploads") : [];

    public Exception? Failure => Array.Find(_loops, loop => loop.IsFaulted)?.Exception;

    public bool Has(string sum) => File.Exists($"{_state}/uploads/{sum}");

    public void Start()
    {
        machine.Start();
        var store = new FileStore(_state, cluster.Time) { Space = new() { Measure = _ => new(1L << 40, IsFull ? 0 : 1L << 40) } };
        _own = new(Address, store, ulong.MaxValue, others, cancel => FileUses.ReadAsync(machine.Link, cluster.Paths, cancel));
        var care = new FileCare(_own, machine.Link, cluster.Paths, cluster.Time, NullLogger.Instance);
        _loops = cluster.Plan.Mistake == Mistake.NeverCatchUp ? [] : [care.RunAsync(machine.Ended), care.WatchAsync(machine.Ended)];
    }

    public async Task<long?> FindLengthAsync(string sum, CancellationToken cancel)
    {
        await ReachAsync(cancel);
        return await _own.FindLengthAsync(sum, cancel);
    }

    public async Task<Stream> OpenAsync(string sum, CancellationToken cancel)
    {
        await ReachAsync(cancel);
        using var file = await _own.OpenAsync(sum, cancel);
        return Transmit(file);
    }

    public Task StoreAsync(string sum, Stream content, long length, CancellationToken cancel) =>
        ServeAsync(stop => _own.StoreAsync(sum, Transmit(content), length, stop), cancel);

    public Task KeepAsync(string sum, CancellationToken cancel)
    {
        var copying = ServeAsync(stop => _own.KeepAsync(sum, stop), cancel);
        return cluster.Plan.Mistake == Mistake.ConfirmBeforeCopy ? ReachAsync(cancel) : copying;
    }

    private async Task ReachAsync(CancellationToken cancel)
    {
        await Task.Delay(cluster.Seconds(0, 1) / 10, cluster.Time, cancel);
        if (!machine.HasFleetd)
        {
            throw new UploadException("fleetd does not answer");
        }
    }

    private async Task ServeAsync(Func<CancellationToken, Task> work, CancellationToken cancel)
    {
        await ReachAsync(cancel);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancel, machine.Ended);
        try
        {
            await work(stop.Token);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            throw new UploadException("the connection broke off");
        }
    }

    private Transfer Transmit(Stream content)
    {
        var transfer = new Transfer(cluster, machine.Ended);
        content.CopyTo(transfer);
        transfer.Position = 0;
        return transfer;
    }

    private sealed class Transfer(SimulatedCluster cluster, CancellationToken cut) : MemoryStream
    {
        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            await Task.Delay(cluster.Seconds(0, 3), cluster.Time, cancellationToken);
            int part = Math.Min(buffer.Length, (int)(Length / 3) + 1);
            return cut.IsCancellationRequested ? 0 : Read(buffer.Span[..part]);
        }
    }
}
