using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Tests.Fleet.Uploads;

// docs/reference/fetch.md: the reasons for an upload to stay. Each unit file has the checksum of its upload as its hash.
public sealed class FileUsesTests
{
    [Theory]
    [InlineData(OperationPhase.Running, "1 2 3 4 5", "0")]
    [InlineData(OperationPhase.Restoring, "1 2 3 4 5", "0")]
    [InlineData(OperationPhase.Done, "1 5", "2 3 4 0")]
    public void Only_units_and_open_operations_make_an_upload_current(OperationPhase phase, string current, string earlier)
    {
        string[] sums = [.. "012345".Select(digit => new string(digit, 64))];
        var job = Fleets.Job("stored.service", target: TargetState.Inactive) with { Unit = new(sums[1], "") };
        var step = new DeployStep("web.service", To: sums[3], [], TargetState.Launched, RunsOnce: false, From: sums[2]);
        var plan = new DeployPlan(default, new(1, 1, default, default), [step]) { Removals = [new("pruned.service", sums[4], true)] };
        var scale = new OperationRequest(OperationKind.Scale) { Files = [new("w@.service", Hash: sums[5])] };
        var empty = RegistrySnapshot.Empty;

        var uses = FileUses.Of(empty with
        {
            UnitFiles = empty.UnitFiles.AddRange(sums.ToDictionary(sum => sum, FileNaming)),
            Jobs = empty.Jobs.Add(job.Name, job),
            Deployments = empty.Deployments.Add(1, new(1, plan, new(phase, 0, 0))),
            Operations = empty.Operations.Add("1", new("1", scale, OperationPhase.Running, [], [], default)),
        });

        Assert.Equal(current, string.Join(' ', uses.Current.Select(sum => sum[0])));
        Assert.Equal(earlier, string.Join(' ', uses.Earlier.Select(sum => sum[0])));
    }

    [Fact]
    public void The_uploads_of_the_newest_deployment_are_the_last_to_go()
    {
        var registry = RegistrySnapshot.Empty;
        foreach (byte number in (byte[])[1, 2, 3])
        {
            string sum = $"{number:D64}";
            var step = new DeployStep("web.service", To: sum, [], TargetState.Launched, RunsOnce: false, From: null);
            var plan = new DeployPlan(default, new(1, 1, default, default), [step]);
            registry = registry with
            {
                UnitFiles = registry.UnitFiles.Add(sum, FileNaming(sum)),
                Deployments = registry.Deployments.Add(number, new(number, plan, new(OperationPhase.Done, 0, 0))),
            };
        }

        Assert.Equal("321", string.Concat(FileUses.Of(registry).Earlier.Select(sum => sum[^1])));
    }

    [Fact]
    public void An_upload_counts_with_any_options_and_a_download_does_not()
    {
        string text = $"""
            [X-Fleet]
            Fetch=https://example.com/a sha256:{1:D64}
            Fetch=cluster:b sha256:{2:D64} dir=%i
            Fetch=cluster:c \
              sha256:{3:D64}
            """;

        Assert.Equal("23", string.Concat(FileUses.ItemsOf(text).Select(item => item.Sha256[^1])));
    }

    private static string FileNaming(string sum) =>
        RegistryJson.WriteUnit(new(sum, $"[X-Fleet]\nFetch={FetchItem.UploadPrefix}web sha256:{sum}\n"));
}
