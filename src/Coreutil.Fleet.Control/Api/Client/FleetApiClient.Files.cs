using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Api.Client;

public sealed partial class FleetApiClient : IFilesApi, IImagesApi
{
    public IFilesApi Files => this;

    public async Task UploadAsync(string sum, Stream content, long length, CancellationToken cancel)
    {
        await BeforeChange(cancel);
        using var request = FileRequests.Upload(new(_base, $"/fleet/v1/x-files/{sum}"), content, length);
        try
        {
            using var reply = await _http.SendAsync(request, cancel);
            await FileRequests.EnsureSuccessAsync(reply, cancel);
        }
        catch (HttpRequestException cut)
        {
            throw new UploadException($"the upload to {_endpoint} broke off ({cut.GetBaseException().Message}): try it again", cut);
        }
    }

    public async Task<bool> ReplicateAsync(string sum, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Post, $"x-files/{sum}/replicate", null, cancel, mayRepeat: true);
        return await FileRequests.IsFoundAsync(reply, cancel);
    }

    public Task<ImageAnswer> ResolveImageAsync(ImageRequest request, CancellationToken cancel) =>
        CallAsync<ImageAnswer>(HttpMethod.Post, "x-images", request, cancel);

    /// <summary>Completes when this member has a checked copy on its disk.</summary>
    public async Task KeepFileAsync(string sum, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Post, $"x-files/{sum}/keep", null, cancel, mayRepeat: true);
        await FileRequests.EnsureSuccessAsync(reply, cancel);
    }
}
