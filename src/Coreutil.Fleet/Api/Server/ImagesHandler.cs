using System.Text.Json;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Serves <c>/x-images</c>. An engine asks the registry, because only it knows its mirrors, proxies and certificates.</summary>
internal sealed class ImagesHandler(
    Func<RegistrySnapshot> read, MachineImages images, MachineForwarder forwarder, string machineId, Func<string, bool> isMember)
{
    private const int MostAsked = 3;

    public async Task AnswerAsync(HttpContext http)
    {
        if (http.Request.Method != "POST")
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only POST supported against this resource");
            return;
        }

        var (request, refusal) = await RequestJson.ReadAsync(http, json => json.Deserialize(OperationsApiJson.Default.ImageRequest)!);
        var unit = request is null ? XFleetRequirements.None : UnitText.ReadRequirements(request.Unit, UnitText.Read(request.Text));
        if (request is null || unit.Application.Image is null)
        {
            refusal ??= Refusal.BadRequest("the unit has no valid Image=");
            await ApiReply.RefuseAsync(http, refusal.Status, refusal.Message);
            return;
        }

        try
        {
            var answer = MachineForwarder.IsForwarded(http)
                ? await PullAsync(request, unit.Application, http.RequestAborted)
                : await ResolveAsync(request, unit, http.RequestAborted);
            byte[] json = JsonSerializer.SerializeToUtf8Bytes(answer, OperationsApiJson.Default.ImageAnswer);
            await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status409Conflict, failure.Message);
        }
    }

    private async Task<ImageAnswer> ResolveAsync(ImageRequest request, XFleetRequirements unit, CancellationToken cancel)
    {
        var image = unit.Application.Image!;
        var machines = FindMachines(request.Unit, request.App, unit);
        if (image.Architecture is { } built && machines is [var any, ..] && machines.All(machine => machine.Architecture != built))
        {
            string cause = $"the image {image.Name} is for {built}, and the machines have {any.Architecture}";
            throw new IOException($"{cause}: build it with --platform linux/{any.Architecture}");
        }

        if (machines.Length == 0 || !image.Uploads.IsEmpty || image.Name.Digest is not null)
        {
            var architectures = machines.Select(machine => machine.Architecture).Distinct().Order(StringComparer.Ordinal);
            return new(Volumes: [], image.Name.Digest, [.. architectures]);
        }

        request = request with { Login = await TryReadLoginAsync(unit.Application.ImageLogin, cancel) };
        var failures = new List<(string Reason, string Machine)>();
        foreach (var machine in machines.Take(MostAsked))
        {
            try
            {
                return await (machine.Id == machineId ? PullAsync(request, unit.Application, cancel) : AskAsync(machine, request, cancel));
            }
            catch (Exception failure) when (ExpectedFailure.Is(failure) || failure is JsonException)
            {
                failures.Add((failure.Message, machine.Id));
            }
        }

        var reasons = failures.DistinctBy(failure => failure.Reason).Select(failure => $"Machine({failure.Machine}): {failure.Reason}");
        throw new IOException(string.Join('\n', reasons));
    }

    /// <summary>
    /// Returns the machines that could get the unit, and thereby its login. Members come first, because a
    /// worker could name any digest of the repository. Among equals, those that run the unit have most layers already.
    /// </summary>
    private MachineState[] FindMachines(string name, string? app, XFleetRequirements unit)
    {
        var snapshot = read();
        var homes = snapshot.Jobs.Values.Where(job => job.Service == Instance.ServiceOf(name)).Select(job => job.TargetMachine).ToHashSet();
        return
        [
            .. from machine in snapshot.Machines.Values
               where unit.IsMetBy(machine.Id) && unit.FirstUnmetMetadata(machine.Metadata) is null
               where machine.IsMember || !unit.NeedsMember
               where Placement.FindLackOfTrust(unit, app, machine) is null
               where Placement.FindLackOfEngine(unit.Application.Container, machine) is null
               orderby isMember(machine.Id) descending, homes.Contains(machine.Id) descending, machine.Id == machineId descending
               select machine,
        ];
    }

    /// <summary>If this machine cannot read the secret, the asked one tries it, and names the reason.</summary>
    private async Task<byte[]?> TryReadLoginAsync(string? secret, CancellationToken cancel)
    {
        try
        {
            return await images.ReadLoginAsync(secret, cancel);
        }
        catch (FetchException)
        {
            return null;
        }
    }

    private async Task<ImageAnswer> PullAsync(ImageRequest request, ApplicationSettings unit, CancellationToken cancel) =>
        await images.ResolveAsync(unit.Image!.Name, request.Login ?? await images.ReadLoginAsync(unit.ImageLogin, cancel), cancel);

    private async Task<ImageAnswer> AskAsync(MachineState machine, ImageRequest request, CancellationToken cancel)
    {
        byte[] body = JsonSerializer.SerializeToUtf8Bytes(request, OperationsApiJson.Default.ImageRequest);
        using var reply = await forwarder.PostAsync(machine, "/fleet/v1/x-images", body, cancel);
        return reply.Deserialize(OperationsApiJson.Default.ImageAnswer) is { Digest: { } digest } answer && PinnedImage.IsDigest(digest)
            ? answer with { Volumes = [.. answer.Volumes.OfType<string>()] }
            : throw new IOException("it answers without a digest");
    }
}
