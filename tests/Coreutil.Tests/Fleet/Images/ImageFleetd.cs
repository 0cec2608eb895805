using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Units.Files;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Images;

/// <summary>The <c>/x-images</c> of one machine on loopback, in a cluster with at most one file.</summary>
internal sealed class ImageFleetd(string id) : IAsyncDisposable
{
    private readonly MachineForwarder _forwarder = new(new() { Endpoints = [] });
    private LoopbackServer _server = null!;

    public FakeEngine Engine { get; } = new();

    public FleetApiClient Api { get; private set; } = null!;

    public MachineState Machine => new()
    {
        Id = id,
        ContainerEngine = ContainerEngine.Docker,
        Architecture = "amd64",
        ApiAddress = _server.Url.GetLeftPart(UriPartial.Authority),
    };

    /// <summary>The machines that this one knows. At first it is alone.</summary>
    public MachineState[] Cluster { get; set; } = [];

    /// <summary>The file of each unit that is asked for. Null: there is no such unit.</summary>
    public UnitFile? Stored { get; set; }

    public async Task StartAsync()
    {
        _server = await LoopbackServer.StartAsync(AnswerAsync);
        Api = new(_server.Url);
        Cluster = [Machine];
    }

    public async ValueTask DisposeAsync()
    {
        Api.Dispose();
        _forwarder.Dispose();
        await _server.DisposeAsync();
        Engine.Dispose();
    }

    private static string DescribeUnit(UnitFile file)
    {
        var options = file.Options.Select(one => new JsonObject { ["section"] = one.Section, ["name"] = one.Name, ["value"] = one.Value });
        return new JsonObject { ["name"] = "web.service", ["desiredState"] = "launched", ["options"] = new JsonArray([.. options]) }
            .ToJsonString();
    }

    private Task AnswerAsync(HttpContext http)
    {
        var snapshot = RegistrySnapshot.Empty with { Machines = Fleets.ClusterOf(Cluster).Machines };
        var handler = new ImagesHandler(() => snapshot, Engine.Images, _forwarder, id, machine => snapshot.Machines[machine].IsMember);
        string availability = $$"""{ "unavailable": [], "hasRestarts": true, "version": "{{ProgramVersion.Current}}" }""";
        return http.Request.Path.Value switch
        {
            "/fleet/v1/x-images" => handler.AnswerAsync(http),
            "/fleet/v1/x-availability" => http.Response.WriteAsync(availability, http.RequestAborted),
            _ when Stored is { } file => http.Response.WriteAsync(DescribeUnit(file), http.RequestAborted),
            _ => ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit does not exist"),
        };
    }
}
