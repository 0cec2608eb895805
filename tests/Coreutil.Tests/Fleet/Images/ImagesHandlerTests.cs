using Coreutil.Fleet.Api;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/fleet-api.md, /x-images.
public sealed class ImagesHandlerTests : IAsyncLifetime
{
    private readonly ImageFleetd _own = new("own");
    private readonly ImageFleetd _other = new("other");

    private (int Own, int Other) Pulls => (_own.Engine.CallsOf("pull").Length, _other.Engine.CallsOf("pull").Length);

    public async ValueTask InitializeAsync()
    {
        await _own.StartAsync();
        await _other.StartAsync();
        _own.Cluster = _other.Cluster = [_own.Machine, _other.Machine];
    }

    public async ValueTask DisposeAsync()
    {
        await _own.DisposeAsync();
        await _other.DisposeAsync();
    }

    [Theory]
    [InlineData("", 1, 0)]
    [InlineData("[X-Fleet]\nMachineID=other", 0, 1)]
    [InlineData("[X-Fleet]\nMachineMetadata=disk=ssd", 0, 1)]
    [InlineData("Timezone=local", 0, 1)]
    [InlineData("[X-Fleet]\nMembersOnly=true", 0, 0)]
    public async Task Only_a_machine_that_could_run_the_unit_pulls(string lines, int own, int other)
    {
        var metadata = _other.Machine.Metadata.Add("disk", "ssd");
        _own.Cluster = [_own.Machine, _other.Machine with { ContainerEngine = ContainerEngine.Podman, Metadata = metadata }];

        await ResolveAsync(lines);

        Assert.Equal((own, other), Pulls);
    }

    [Fact]
    public async Task A_member_is_asked_before_a_worker()
    {
        _own.Cluster = [_own.Machine, _other.Machine with { IsMember = true }];

        await ResolveAsync("");

        Assert.Equal((0, 1), Pulls);
    }

    [Fact]
    public async Task After_a_failure_the_next_machine_tells_the_digest_and_the_volumes()
    {
        _own.Engine.Answer("pull", "fail no route");
        _other.Engine.Describe("'Config': { 'Volumes': { '/data': {} } }");

        var answer = await ResolveAsync("");

        Assert.Equal(FakeEngine.Digest, answer.Digest);
        Assert.Equal(["/data"], answer.Volumes);
    }

    [Fact]
    public async Task A_refusal_has_the_reason_of_each_machine_and_none_is_asked_twice()
    {
        _own.Engine.Answer("pull", "fail no route");
        _other.Engine.Describe(architecture: "s390x");

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => ResolveAsync(""));

        Assert.Matches(@"(?s)Machine\(own\): .*no route.*Machine\(other\): .*is for s390x", refusal.Message);
        Assert.Equal((1, 1), Pulls);
    }

    [Theory]
    [InlineData("ann:pw", null)]
    [InlineData(null, "ann:pw")]
    public async Task It_is_enough_that_one_of_the_two_machines_can_read_the_login(string? own, string? other)
    {
        (_own.Engine.Secret, _other.Engine.Secret) = (own, other);

        await ResolveAsync("[X-Fleet]\nMachineID=other\nImageLogin=key");

        Assert.Contains("YW5uOnB3", _other.Engine.Login, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(200, """{ "volumes": [], "digest": "latest" }""")]
    [InlineData(200, """{ "volumes": [] }""")]
    [InlineData(200, "null")]
    [InlineData(502, "<html>")]
    [InlineData(500, "[]")]
    public async Task A_machine_with_an_odd_answer_is_passed_over(int status, string body)
    {
        await using var odd = await LoopbackServer.StartAsync(http =>
        {
            http.Response.StatusCode = status;
            return http.Response.WriteAsync(body, http.RequestAborted);
        });
        _own.Cluster = [_own.Machine, _other.Machine with { IsMember = true, ApiAddress = odd.Url.GetLeftPart(UriPartial.Authority) }];

        Assert.Equal(FakeEngine.Digest, (await ResolveAsync("")).Digest);
    }

    [Fact]
    public async Task A_digest_needs_no_pull()
    {
        var answer = await ResolveAsync($"Image=web@{FakeEngine.DigestOf('a')}");

        Assert.Equal(FakeEngine.DigestOf('a'), answer.Digest);
        Assert.Equal((0, 0), Pulls);
    }

    [Fact]
    public async Task An_uploaded_image_is_refused_until_one_machine_has_its_processor()
    {
        string uploaded = $"[{PinnedImage.Section}]\nArchitecture=arm64\nConfig={FakeEngine.Digest}";
        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => ResolveAsync(uploaded));
        _own.Cluster = [_own.Machine, _other.Machine with { Architecture = "arm64" }];

        var answer = await ResolveAsync(uploaded);

        Assert.Contains("--platform linux/amd64", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(["amd64", "arm64"], answer.Architectures!);
    }

    [Fact]
    public async Task A_unit_without_a_valid_image_is_refused()
    {
        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => ResolveAsync("Image=--all-tags"));

        Assert.Contains("no valid Image=", refusal.Message, StringComparison.Ordinal);
    }

    private Task<ImageAnswer> ResolveAsync(string lines) =>
        _own.Api.ResolveImageAsync(new(Unit, Stored(lines).Serialise()), TestContext.Current.CancellationToken).Soon();
}
