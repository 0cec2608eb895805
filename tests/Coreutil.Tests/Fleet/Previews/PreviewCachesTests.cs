using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Fleet.Fetching;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Fleet.Previews;

// docs/reference/previews.md, "What its end deletes". Production has had "old", and the preview has had "old" and "own".
public sealed class PreviewCachesTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();
    private readonly FetchBench _bench = new();

    public void Dispose()
    {
        _fleet.Dispose();
        _bench.Dispose();
    }

    [Fact]
    public async Task Only_what_no_permanent_history_names_is_freed_and_only_after_the_unload()
    {
        FetchItem[] items = [_bench.Serve("old", "old"), _bench.Serve("own", "own"), _bench.Serve("new", "new")];
        string[] tags = [Deploy("shop", items[0]), Deploy("shop", items[2]), Deploy("pr", items[0]), Deploy("pr", items[1])];
        await Task.WhenAll(items.Select(item => _bench.ProvideAsync(item)));
        await _bench.Cache.CleanAsync([]);
        var (images, present) = (new EngineUses(_bench.Time), new EngineContent([], [.. tags.Distinct()], []));
        images.Note(present.Images);
        var orders = new Assignment(IsStandby: false, [new("pr-web.service", "1", TargetState.Launched)]);
        orders = orders with { Previews = orders.Previews.Add("pr-web.service", "id") };
        bool isLoaded = true;
        var caches = new PreviewCaches(_bench.Cache, images, _fleet.Store, _fleet.Paths, _bench.Time)
        {
            ReadOrders = () => orders,
            IsLoaded = (_, _) => isLoaded,
        };

        await PassTwiceAsync();
        orders = new(IsStandby: false, []);
        await PassTwiceAsync();
        Assert.Equal([true, true, true], items.Select(_bench.Has));
        isLoaded = false;
        await PassTwiceAsync();

        Assert.Equal([true, false, true], items.Select(_bench.Has));
        Assert.Equal([tags[3]], images.FindSurplus(present).Images);

        async Task PassTwiceAsync()
        {
            await caches.PassAsync(CancellationToken.None);
            await caches.PassAsync(CancellationToken.None);
        }
    }

    [Theory]
    [InlineData("active", "1 2", "2")]
    [InlineData("ended", "1", "2")]
    [InlineData("permanent", "3 2 1", "")]
    public void The_uploads_of_a_preview_give_way_first_and_leave_with_it(string fate, string earlier, string ofPreviews)
    {
        var registry = RegistrySnapshot.Empty;
        Add(1, "shop", upload: 1, isOfPreview: false);
        Add(2, "pr", upload: 1, isOfPreview: true);
        Add(3, "pr", upload: 2, isOfPreview: true);
        if (fate == "active")
        {
            registry = registry with { Previews = registry.Previews.Add("id", new("id", "pr", TimeSpan.FromHours(1), [], [])) };
        }
        else if (fate == "permanent")
        {
            Add(4, "pr", upload: 3, isOfPreview: false);
        }

        var uses = FileUses.Of(registry);

        Assert.Equal(earlier, string.Join(' ', uses.Earlier.Select(sum => sum[^1])));
        Assert.Equal(ofPreviews, string.Join(' ', uses.OfPreviews.Select(sum => sum[^1])));

        void Add(int number, string app, int upload, bool isOfPreview)
        {
            string sum = $"{upload:D64}";
            var step = new DeployStep($"{app}-web.service", To: sum, [], TargetState.Launched, RunsOnce: false, From: null);
            var plan = new DeployPlan(default, DeployPace.Default, [step]) { App = app, IsOfPreview = isOfPreview };
            registry = registry with
            {
                UnitFiles = registry.UnitFiles.SetItem(sum, RegistryJson.WriteUnit(new(sum, $"[X-Fleet]\nFetch=cluster:a sha256:{sum}\n"))),
                Deployments = registry.Deployments.Add(number, new(number, plan, new(OperationPhase.Done, 0, 0))),
            };
        }
    }

    /// <summary>Deploys a container with the item, and with an image of the same name. Returns fleet's tag of that.</summary>
    private string Deploy(string app, FetchItem item)
    {
        string image = $"images.invalid/{item.FileName}@sha256:{item.Sha256}";
        string text = $"[Container]\nExec=/bin/web\nImage={image}\n[X-Fleet]\nFetch={item.Url} sha256:{item.Sha256}\n";
        _fleet.Type($"deploy --app {app} {_fleet.Write("web.container", text)} {(app == "pr" ? "--expire 1h" : "")}");
        return _fleet.Registry.Jobs[$"{app}-web.service"].Application.Image!.OwnTag;
    }
}
