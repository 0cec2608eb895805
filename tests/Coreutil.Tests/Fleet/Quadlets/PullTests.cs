using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Units.Files;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Quadlets;

// docs/reference/container-files.md, "Images". The cluster runs db:1, and that tag has moved since.
public sealed class PullTests
{
    private const string AsksForArchitectures = "fleetctl prepares an upload";

    [Theory]
    [InlineData("", "db:1", 'b')]
    [InlineData("always", "db:1", 'b')]
    [InlineData("newer", "db:1", 'b')]
    [InlineData("missing", "db:1", 'a')]
    [InlineData("missing", "db:2", 'b')]
    public async Task A_second_deployment_follows_the_tag_unless_it_may_keep_the_same_image(string pull, string image, char digest) =>
        Assert.Equal(DigestOf(digest), await PinAsync(pull, image, pushesAll: false));

    [Theory]
    [InlineData("never", false)]
    [InlineData("missing", true)]
    public async Task A_second_deployment_of_a_local_image_uses_neither_the_registry_nor_the_stored_image(string pull, bool pushesAll)
    {
        var end = await Assert.ThrowsAsync<FleetApiException>(() => PinAsync(pull, "db:1", pushesAll));

        Assert.Contains(AsksForArchitectures, end.Message, StringComparison.Ordinal);
    }

    private static string DigestOf(char digit) => $"sha256:{new string(digit, 64)}";

    private static UnitFile FileOf(string pull, string image) =>
        new([new(ContainerSection.Stored, "Image", image), new(ContainerSection.Stored, "Pull", pull)]);

    private static async Task<string?> PinAsync(string pull, string image, bool pushesAll)
    {
        var stored = new PinnedImage(ImageName.Parse($"db:1@{DigestOf('a')}")!).AddTo(FileOf(pull, "db:1"));
        await using var fleetd = await LoopbackServer.StartAsync(http => AnswerAsync(http, stored));
        using var api = new FleetApiClient(fleetd.Url);
        var context = new AppletContext
        {
            Out = TextWriter.Null,
            Error = TextWriter.Null,
            In = TextReader.Null,
            InvokedAs = "fleetctl",
            ExecutablePath = "/opt/bin/coreutil",
            Environment = ImmutableDictionary<string, string>.Empty,
        };
        using var pins = new ImagePins(api, context, pushesAll);

        var pinned = await pins.PinAsync("db.service", FileOf(pull, image), TestContext.Current.CancellationToken);
        return PinnedImage.Read(pinned)?.Name.Digest;
    }

    /// <summary>Refuses the question that precedes an upload, so that no test calls the Docker of this machine.</summary>
    private static async Task AnswerAsync(HttpContext http, UnitFile stored)
    {
        using var reader = new StreamReader(http.Request.Body);
        string question = await reader.ReadToEndAsync(http.RequestAborted);
        string answer = $$"""{"volumes":[],"digest":"{{DigestOf('b')}}"}""";
        if (HttpMethods.IsGet(http.Request.Method))
        {
            var options = stored.Options.Select(one => $$"""{"section":"{{one.Section}}","name":"{{one.Name}}","value":"{{one.Value}}"}""");
            answer = $$"""{"name":"db.service","desiredState":"launched","options":[{{string.Join(',', options)}}]}""";
        }
        else if (question.Contains(DigestOf('0'), StringComparison.Ordinal))
        {
            http.Response.StatusCode = StatusCodes.Status409Conflict;
            answer = $$"""{ "error": { "code": 409, "message": "{{AsksForArchitectures}}" } }""";
        }

        http.Response.ContentType = "application/json";
        await http.Response.WriteAsync(answer, http.RequestAborted);
    }
}
