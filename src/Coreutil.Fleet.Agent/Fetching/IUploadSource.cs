using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

/// <summary>Gives a machine the uploads that the members keep. A failure is a <see cref="FetchException"/>.</summary>
public interface IUploadSource
{
    /// <summary>Writes the checked content into the file.</summary>
    Task DownloadAsync(FetchItem item, Stream file, CancellationToken cancel);

    Task<long> ReadLengthAsync(FetchItem item, CancellationToken cancel);
}
