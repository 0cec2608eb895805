using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Fetching.Uploads;

/// <summary>The files of one member. Each failure is an <see cref="UploadException"/>.</summary>
public interface IFileHolder
{
    string Address { get; }

    /// <summary>Returns null if the member lacks the file.</summary>
    Task<long?> FindLengthAsync(string sum, CancellationToken cancel);

    Task<Stream> OpenAsync(string sum, CancellationToken cancel);

    Task StoreAsync(string sum, Stream content, long length, CancellationToken cancel);

    /// <summary>Completes when the member has a checked copy on its disk. It asks the other members for one that it lacks.</summary>
    Task KeepAsync(string sum, CancellationToken cancel);
}

/// <summary>Returns the members of the cluster, without this machine.</summary>
public delegate Task<IFileHolder[]> OtherHolders(CancellationToken cancel);
