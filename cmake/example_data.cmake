# cmake -DSHARE=FOLDER -P example_data.cmake: puts the data of the examples and tests into FOLDER, at
# the paths that they have below Debian's /usr/share.
cmake_minimum_required(VERSION 4.4)
include(${CMAKE_CURRENT_LIST_DIR}/debian_data.cmake)

debian_data(datasets/fashion-mnist
  d/dataset-fashion-mnist/dataset-fashion-mnist_0.0~git20200523.55506a9-1_all.deb
  39e172fe32dd318ebb3e512220c3beea2fa47d7e20bab348fb4e0922d6beefc0
  "ubyte" f37bf62265b0989968a94c78e420344f1ede1007dabf032a0dc5e88371fef370)
debian_data(ncarg/data/cdf n/ncl/libncarg-data_6.6.2.dfsg.1-1_all.deb
  52b4f825c6ab75d8f324185b96defab7a2b746ab15850a047198ee3f6da3bb3d
  "storm[.]cdf$" 9327a08327b0ee3f3c55a0ccff3959011a5c20437fabad4f9697e633a584f76f)
debian_data(ferret-vis/data f/ferret-vis/ferret-datasets_7.6.0-5_all.deb
  e5770222647ebfe2ab77b845e07a7e05cb6fed7b12dec9ae287a1f8046031744
  "^monthly_navy_winds" 3625b538d6cc5f3473ba947120b22968a758b013ee7026a8941da221149ec05a)
debian_data(games/fortunes f/fortune-mod/fortunes_1.99.1-7.3_all.deb
  41d0551dc0ff52f875a2ecef7c39da2f672ab468c37e170119f7e0245a9d63c5
  "^[^.]*$" f8ed7abf6a30c8efac8063a2f650ab96111d8448efa539b88abb4f4447468db0)
debian_data(games/fortunes f/fortune-mod/fortunes-min_1.99.1-7.3_all.deb
  9eed5b45064e41133dae0967cf3a17588ad77c014fcc7bf1527fa3ea48e44d07
  "^[^.]*$" da4dd404df2f9377d59e4227e9d65acb7e22155fc523569437413508b19f73c8)
finish_debian_data()
