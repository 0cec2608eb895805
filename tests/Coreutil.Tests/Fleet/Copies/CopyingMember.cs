using Coreutil.Fleet.Copies;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Fleet.Fetching;
using Coreutil.Tests.Fleet.Images;
using Coreutil.Tests.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Copies;

/// <summary>A member with its uploads, its cache of downloads and a script as its engine.</summary>
internal sealed class CopyingMember : IDisposable
{
    public const int Limit = 1000;
    public const long DiskBytes = 10_000_000_000;

    private readonly string _root = Directory.CreateTempSubdirectory("copies-").FullName;

    public CopyingMember(string id, Func<CopyingMember> other, Func<RegistrySnapshot> read, FakeKeys keys, SteppedTime time)
    {
        var store = new FileStore(_root, time) { Space = new() { Measure = _ => new(DiskBytes, Free) } };
        Own = new(id, store, Limit, ListOthersAsync, _ => Task.FromResult(FileUses.Of(read())));
        var cluster = new ClusterFiles(Own, ListOthersAsync, time, CancellationToken.None);
        (Engine, Bench) = (new(uploads: cluster), new(uploads: cluster));
        Loop = new(Own, new(Own, Engine.Images, Bench.Cache, id), keys, Paths, id, time, NullLogger.Instance);

        Task<IFileHolder[]> ListOthersAsync(CancellationToken cancel) => Task.FromResult<IFileHolder[]>([other().Own]);
    }

    public static RegistryKeys Paths { get; } = new("/fleet");

    public long Free { get; set; } = DiskBytes;

    public OwnFiles Own { get; }

    public FakeEngine Engine { get; }

    public FetchBench Bench { get; }

    public CopyLoop Loop { get; }

    public bool Has(string sum) => Own.Store.FindLength(sum) is not null;

    public void Dispose()
    {
        Engine.Dispose();
        Bench.Dispose();
        Disk.Remove(new DirectoryInfo(_root));
    }
}
