using System.Security.Cryptography;
using System.Text;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Previews;

// docs/reference/previews.md, "What its end deletes", with the files and the loops of a member.
public sealed class PreviewUploadsTests : IDisposable
{
    private readonly string _state = Directory.CreateTempSubdirectory("uploads-").FullName;
    private readonly ScriptedFleet _fleet = new();
    private readonly List<Task> _loops = [];
    private readonly OwnFiles _own;

    public PreviewUploadsTests()
    {
        var store = new FileStore(_state, _fleet.Time) { Space = new() { Measure = _ => new(1L << 40, 1L << 40) } };
        _own = new("m1", store, ulong.MaxValue, NoOthersAsync, cancel => FileUses.ReadAsync(_fleet.Store, _fleet.Paths, cancel));
        _fleet.Do(() =>
        {
            // Its signals stay on the thread of the simulation only if they are made there.
            var care = new FileCare(_own, _fleet.Store, _fleet.Paths, _fleet.Time, NullLogger.Instance);
            _fleet.Machines.ToList().ForEach(machine => machine.RunPreviewLoop());
            _loops.AddRange([care.RunAsync(CancellationToken.None), care.WatchPreviewsAsync(CancellationToken.None)]);
        });
    }

    private string[] Contents => [.. Directory.GetFiles($"{_state}/uploads").Select(File.ReadAllText).Order(StringComparer.Ordinal)];

    public void Dispose()
    {
        _fleet.Dispose();
        Directory.Delete(_state, recursive: true);
    }

    [Fact]
    public void A_member_removes_the_uploads_of_an_ended_preview_unless_the_history_of_production_names_them()
    {
        Deploy("shop", "old", expire: null);
        Deploy("shop", "new", expire: null);
        Array.ForEach(["old", "own1", "own2"], content => Deploy("pr", content, TimeSpan.FromHours(1)));

        _fleet.Type("destroy --app pr");
        _fleet.Pass(60);
        Assert.Equal(["new", "old", "own1", "own2"], Contents);

        // The machines have done their part, and would only slow the clock down.
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.LosePower()));
        _fleet.Pass(2 * OwnFiles.Hold.TotalSeconds);
        Assert.All(_loops, loop => Assert.Null(loop.Exception));
        Assert.Equal(["new", "old"], Contents);
    }

    private static Task<IFileHolder[]> NoOthersAsync(CancellationToken cancel) => Task.FromResult<IFileHolder[]>([]);

    /// <summary>Deploys a template without instances, because the machines of this fleet cannot fetch an upload.</summary>
    private void Deploy(string app, string content, TimeSpan? expire)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(content);
        string sum = Convert.ToHexStringLower(SHA256.HashData(bytes));
        using var upload = new MemoryStream(bytes);
        var files = new ClusterFiles(_own, NoOthersAsync, _fleet.Time, CancellationToken.None);
        var operations = new RegistryOperations(_fleet.User, _ => Task.FromResult(_fleet.Registry), _fleet.Time) { Files = files };
        var file = new DeployFile($"{app}-web@.service", ScriptedFleet.Text("web", $"Fetch=cluster:site sha256:{sum}"));
        _fleet.Do(cancel => files.UploadAsync(sum, upload, bytes.Length, cancel));
        _fleet.Do(cancel => operations.DeployAsync(new([file], DeployPace.Default) { App = app, Expire = expire }, cancel));
        _fleet.Finish();
    }
}
