using System.Collections.Immutable;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Quadlets;

// docs/reference/admission.md
public sealed class ContainerAdmissionTests
{
    private static readonly MachineState[] _machines =
    [
        Fleets.Machine("front") with { IsNative = true, ContainerEngine = ContainerEngine.Docker, Ingress = new(80, 443, HasAcme: false) },
        Fleets.Machine("podman") with { IsNative = true, ContainerEngine = ContainerEngine.Podman },
    ];

    private static RegistrySnapshot Cluster =>
        RegistrySnapshot.Empty with { Machines = RegistrySnapshot.Empty.Machines.AddRange(_machines.ToDictionary(one => one.Id)) };

    [Theory]
    [InlineData("PublishPort=0.0.0.0:443:80\n[X-Fleet]\nMachineID=front", "^refused: .*PublishPort=443 collides with the ingress .*Route=")]
    [InlineData("PublishPort=0.0.0.0:80:80", "^noted: .*collides with the ingress")]
    [InlineData("PublishPort=0.0.0.0:80:80\n[X-Fleet]\nMachineID=podman", "^$")]
    [InlineData("PublishPort=0.0.0.0:443:443/udp\nPublishPort=0.0.0.0:81:80\n[X-Fleet]\nPort=80", "^$")]
    [InlineData("Network=host\n[X-Fleet]\nPort=80\nMachineID=front", "^noted: .* Port=80 collides")]
    [InlineData("Timezone=local\n[X-Fleet]\nMachineID=front", "^refused: .*Timezone= needs Podman")]
    [InlineData("Timezone=local", "^$")]
    [InlineData("Notify=healthy\n[X-Fleet]\nMachineID=front", "^$")]
    public void Only_a_container_that_newly_fits_no_machine_is_refused(string lines, string expected)
    {
        var job = Plan(lines);

        Assert.Matches(expected, Judge(new(Cluster, [job])));
        Assert.DoesNotMatch("^refused", Judge(new(With(job), [job])));
    }

    [Fact]
    public void A_placed_unit_is_judged_by_its_own_machine()
    {
        var present = Plan("") with { TargetMachine = "front" };

        Assert.Matches("^refused", Judge(new(With(present), [present.With(Plan("PublishPort=0.0.0.0:80:80").Unit)])));
    }

    [Theory]
    [InlineData("Exec=new", "^$")]
    [InlineData("Image=web:2", @"^refused: web.service leaves the volume fleet-volume_web-data_\w+ on Machine\(front\), because a new")]
    [InlineData("Image=web:2\n[X-Fleet]\nImageVolumes=keep", "^$")]
    [InlineData("Volume=own:/data", @"^refused: .* does not use it.*\n.* add --abandon fleet-volume_web-data_\w+$")]
    [InlineData("Image=web:2\n[X-Fleet]\nImageVolumes=same-image", "^noted: .* a new image gets a new volume$")]
    [InlineData("[X-Fleet]\nImageVolumes=discard", "^noted: .* does not use it")]
    public void A_volume_of_the_image_is_left_only_if_the_file_says_so(string lines, string expected) =>
        Assert.Matches(expected, Judge(new(WithVolume(Plan("")), [Plan(lines)])));

    [Fact]
    public void A_volume_of_the_image_is_left_by_a_rollback_an_order_or_an_earlier_choice()
    {
        var proposal = new Proposal(WithVolume(Plan("")), [Plan("Volume=own:/data")]);
        string volume = Plan("").Application.ImageVolumes!.StemOf("/data");

        Assert.Matches("^noted: .* leaves", Judge(proposal with { IsRollback = true }));
        Assert.Matches("^noted: .* leaves", Judge(proposal with { Abandons = [volume] }));
        Assert.Matches("^noted: .* leaves", Judge(proposal with { Before = WithVolume(Plan("[X-Fleet]\nImageVolumes=same-image")) }));
    }

    [Theory]
    [InlineData("keep", "^refused: .* which shop.service would lack")]
    [InlineData("same-image", "^noted: .* leaves the volume")]
    public void A_rename_does_not_lose_a_kept_volume(string life, string expected)
    {
        string lines = $"Volume=files:/files\n[X-Fleet]\nImageVolumes={life}";

        Assert.Matches(expected, Judge(new(WithVolume(Plan(lines)), [Plan(lines, "shop.service")]) { Removed = ["web.service"] }));
    }

    [Fact]
    public void A_stopped_unit_does_not_leave_what_it_has_kept()
    {
        const string Lines = "Volume=files:/files\n[X-Fleet]\nImageVolumes=keep";
        var stopped = With(Plan(Lines));

        Assert.Matches("^refused: .* may leave", Judge(new(stopped, [Plan(Lines, "shop.service")]) { Removed = ["web.service"] }));
        Assert.Matches("^refused: .* may leave", Judge(new(stopped, [Plan("Volume=files:/files")])));
        Assert.Matches("^noted: .* may leave", Judge(new(stopped, [Plan("Volume=files:/files\n[X-Fleet]\nImageVolumes=discard")])));
        Assert.Empty(Judge(new(stopped, [Plan($"Image=web:2\n{Lines}")])));
    }

    private static RegistrySnapshot WithVolume(Job job)
    {
        var container = new Container("web", "running", null, 0, []) { ImageVolumes = [job.Application.ImageVolumes!.StemOf("/data")] };
        var state = new PublishedState(job.Name, "front", UnitState.NotFound, job.Unit.Hash) { Container = container };
        var states = ImmutableSortedDictionary<string, PublishedState>.Empty.Add("front", state);
        return With(job) with { StatesByUnit = Cluster.StatesByUnit.Add(job.Name, states) };
    }

    private static RegistrySnapshot With(Job job) => Cluster with { Jobs = Cluster.Jobs.Add(job.Name, job) };

    private static Job Plan(string lines, string name = "web.service")
    {
        var (stored, refusal) = UnitText.FromOptions(name, EngineCommands.Stored(lines).Options);
        Assert.Null(refusal);
        return Job.Planned(name, stored!, TargetState.Launched);
    }

    private static string Judge(Proposal proposal)
    {
        var verdict = AdmissionRules.Judge(proposal with { Kind = ProposalKind.Deployment });
        var texts = verdict.Notes.Select(text => $"noted: {text}");
        return verdict.Refusal is { } refusal ? $"refused: {refusal}" : string.Concat(texts);
    }
}
